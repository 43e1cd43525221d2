package resp

import "strconv"

// AppendCommand appends a command to dst, as a client sends it, and returns the extended slice. The first argument is
// the name of the command.
func AppendCommand(dst []byte, args ...[]byte) []byte {
	return appendCommand(dst, args)
}

// AppendCommandStrings is [AppendCommand] for strings.
func AppendCommandStrings(dst []byte, args ...string) []byte {
	return appendCommand(dst, args)
}

func appendCommand[T []byte | string](dst []byte, args []T) []byte {
	dst = appendHeader(dst, '*', len(args))
	for _, arg := range args {
		dst = appendBulk(dst, arg)
	}
	return dst
}

func appendHeader(dst []byte, kind byte, n int) []byte {
	switch {
	case 0 <= n && n < 10:
		return append(dst, kind, '0'+byte(n), '\r', '\n')
	case 10 <= n && n < 100:
		return append(dst, kind, '0'+byte(n/10), '0'+byte(n%10), '\r', '\n')
	}
	dst = append(dst, kind)
	dst = strconv.AppendInt(dst, int64(n), 10)
	return append(dst, '\r', '\n')
}

func appendBulk[T []byte | string](dst []byte, bulk T) []byte {
	dst = appendHeader(dst, '$', len(bulk))
	dst = append(dst, bulk...)
	return append(dst, '\r', '\n')
}
