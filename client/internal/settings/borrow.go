package settings

// Borrow is a function that returns a handle for a lock that another process has acquired. The client
// renews the lock, and never shortens its lease. The caller must detach the handle, or closing the client
// releases the lock. Package client sets Borrow, with this type:
//
//	func(c *Client, ctx context.Context, key string, token uint64, opts ...LockOption) (*MultiLock, error)
var Borrow any
