// Package layout tests which packages may depend on which, and that a user of the Go client needs no
// other module. It also checks the reliances on internals.
package layout
