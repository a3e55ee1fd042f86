//go:build unix

package holdfast

import "syscall"

// isConnected asks the kernel, because a process that is short of CPU time notices a new connection late.
func isConnected(socket uintptr) bool {
	_, err := syscall.Getpeername(int(socket))
	return err == nil
}
