package check

import (
	"errors"
	"fmt"
)

// Findings collects the violations of a history, up to maxFindings: more of the same kind would say nothing new.
type Findings struct {
	errs []error
	more int
}

const maxFindings = 10

// Add records a violation.
func (f *Findings) Add(format string, args ...any) {
	if len(f.errs) == maxFindings {
		f.more++
		return
	}
	f.errs = append(f.errs, fmt.Errorf(format, args...))
}

// Err returns the violations as one error, nil if there are none.
func (f *Findings) Err() error {
	if f.more > 0 {
		return fmt.Errorf("%w\n... and %d more", errors.Join(f.errs...), f.more)
	}
	return errors.Join(f.errs...)
}
