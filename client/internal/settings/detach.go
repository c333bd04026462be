package settings

// Detaching is the client.Option of a command that exits while it holds its locks. The server then does
// not take the expiry of their leases for a crash. Package client sets it.
var Detaching any
