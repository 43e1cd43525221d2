//go:build !linux || portable

package disk

// birthTime returns [FileID.Born].
func birthTime(string) int64 { return 0 }
