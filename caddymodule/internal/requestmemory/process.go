package requestmemory

import (
	"sync"

	"github.com/caddylock/caddylock/caddymodule/internal/limits"
)

// Process returns the budget of this process. It is global because requests outlive configurations.
var Process = sync.OnceValue(func() *Budget { return NewBudget(limits.ReadMemory().ForClients()) })

// Take calls [Budget.Take] on the budget of the process.
func Take(n int64) error { return Process().Take(n) }

// TakeBriefly calls [Budget.TakeBriefly] on the budget of the process.
func TakeBriefly(n int64) error { return Process().TakeBriefly(n) }

// Return calls [Budget.Return] on the budget of the process.
func Return(n int64) { Process().Return(n) }

// Room calls [Budget.Room] on the budget of the process.
func Room() int64 { return Process().Room() }
