package settings

// PatientOnceQueued is the client.Option of a command that waits forever. Once a server has taken one of
// the client's acquires, they all outlast any outage. The command cannot retry by itself, because a new
// acquire would lose the place in the queue. Package client sets it.
var PatientOnceQueued any
