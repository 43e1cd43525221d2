package command

import "github.com/katakv/katakv"

// These errors stand in for the large reply to a write that was applied. They have the code for unknown outcomes, which
// keeps clients from retrying.
var (
	// ErrLostReply is remembered under a request id in place of a reply that is too large to store.
	ErrLostReply = katakv.Errorf(katakv.CodeUnknown, "the write was applied, but its reply "+
		"was lost and is too large to replay: read the key instead of retrying")
	// ErrLostResult replaces the spooled result of a script.
	ErrLostResult = katakv.Errorf(katakv.CodeUnknown, "the script has taken effect, but its large result was lost "+
		"because a node failed or a disk is nearly full: read the keys instead of retrying")
)

// IsLostReply reports whether an error, which may be stored or come from another node, says that its write was applied.
func IsLostReply(err *katakv.Error) bool {
	return err.Code == katakv.CodeUnknown &&
		(err.Message == ErrLostReply.Message || err.Message == ErrLostResult.Message)
}
