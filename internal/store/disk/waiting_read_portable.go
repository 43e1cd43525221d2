//go:build !linux || portable

package disk

// TryWaitingRead returns false, so that the caller does an ordinary read. Only Linux tells which reads will wait.
func TryWaitingRead(int, []byte, int64) bool { return false }
