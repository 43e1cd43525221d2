package check

import (
	"errors"
	"fmt"
)

// findings collects the violations of a history, up to maxFindings: more of the same kind would say nothing new.
type findings struct {
	errs []error
	more int
}

const maxFindings = 10

func (f *findings) add(format string, args ...any) {
	if len(f.errs) == maxFindings {
		f.more++
		return
	}
	f.errs = append(f.errs, fmt.Errorf(format, args...))
}

// err returns the violations as one error, nil if there are none.
func (f *findings) err() error {
	if f.more > 0 {
		f.errs = append(f.errs, fmt.Errorf("... and %d more", f.more))
	}
	return errors.Join(f.errs...)
}
