//go:build !linux

package contact

import "context"

// Offer does nothing, because containers run only on Linux.
func Offer(context.Context, string, Details) error { return nil }

// Find returns nil, because containers run only on Linux.
func Find(string) *Details { return nil }
