package main

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"
)

// positive makes the named flags reject zero and negative values. The program treats zero as "not given", so an
// explicit zero would silently be replaced by the default.
func positive(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		flag := flags.Lookup(name)
		flag.Value = positiveValue{flag.Value}
		if flag.DefValue == "0s" { // the help omits the default only if it is "0"
			flag.DefValue = "0"
		}
	}
}

// positiveValue is a flag's value that must be a number or a duration above zero.
type positiveValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v positiveValue) Set(text string) error {
	if err := v.Value.Set(text); err != nil {
		return err
	}
	if value := v.String(); value == "0" || value == "0s" || strings.HasPrefix(value, "-") {
		return errors.New("it must be positive; omit the flag to use the default")
	}
	return nil
}
