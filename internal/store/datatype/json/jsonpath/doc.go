// Package jsonpath parses the paths of RedisJSON, and evaluates them on a [document.Document].
//
// The dialect predates RFC 9535. An index before the start of an array selects the first element, a comparison holds
// if any matches of its operands satisfy it, and =~ matches a regular expression. A path that does not begin with $ is
// a legacy path: it selects the same values, but commands reply with only one of them.
//
// # Concurrency
//
// A [Path] is immutable, and may be evaluated on several documents at once.
package jsonpath
