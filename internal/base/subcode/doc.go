// Package subcode has the error codes that nodes branch on but clients never see. A subcode is a public [katakv.Code]
// with a number in its two high bits, and has that code's name, Redis prefix and HTTP status.
//
// # Concurrency
//
// All functions may be called from any goroutine.
package subcode
