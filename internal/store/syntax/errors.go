package syntax

import (
	"bytes"

	"github.com/katakv/katakv"
)

// Errors for arguments, in Redis's words because clients match on them.
var (
	ErrSyntax     = Invalidf("syntax error")
	ErrNotInteger = Invalidf("value is not an integer or out of range")
	ErrNotFloat   = Invalidf("value is not a valid float")
)

// Invalidf returns an error for invalid arguments.
func Invalidf(format string, args ...any) *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, format, args...)
}

// ErrArguments returns Redis's error for a wrong number of arguments.
func ErrArguments(name []byte) *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, "wrong number of arguments for '%s' command", Lower(nil, name))
}

// ErrSubcommandArguments refuses arguments of a subcommand as Redis does.
func ErrSubcommandArguments(args [][]byte) *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, "unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.",
		Printable(args[1]), bytes.ToUpper(args[0]))
}

// ErrExpireTime returns Redis's error for an expiry that is out of range.
func ErrExpireTime(command []byte) *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, "invalid expire time in '%s' command", Lower(nil, command))
}

// Check turns a parser of a command's arguments into a check of them.
func Check[T any](parse func(args [][]byte) (T, *katakv.Error)) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error {
		_, err := parse(args)
		return err
	}
}
