//go:build !unix

package holdfast

// isConnected cannot tell here, so a dial counts as pending until it returns.
func isConnected(uintptr) bool { return false }
