package filelock

import (
	"errors"
	"os"
	"syscall"
)

// ErrHeld means that the lock is held through another open file, in this process or another.
var ErrHeld = errors.New("the file is locked")

// Try locks a file until [Close], or until the process ends. It does not wait.
func Try(file *os.File) error {
	err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrHeld
	}
	return err
}

// Close unlocks a file and closes it. Closing alone is not enough: a child process that another goroutine is starting
// shares all descriptors, and with them the lock, until it executes its program.
func Close(file *os.File) error {
	_ = syscall.Flock(int(file.Fd()), syscall.LOCK_UN) // fails on file systems without locks
	return file.Close()
}
