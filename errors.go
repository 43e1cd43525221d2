package katakv

import (
	"fmt"
	"strings"
)

// Code says what kind of error a client met. Each code has one Redis prefix and one HTTP status.
type Code uint8

// The codes. Each comment says when the code is used, and whether the command was applied.
const (
	// CodeInternal is a failure of the node itself. The command may or may not have been applied.
	CodeInternal Code = iota
	// CodeInvalid is a malformed command or argument. Not applied.
	CodeInvalid
	// CodeWrongType means that the key holds another type than the command needs. Not applied.
	CodeWrongType
	// CodeTooLarge is a key, value or command over its limit. Not applied.
	CodeTooLarge
	// CodeUnsupported is a command or option that KataKV does not have (yet). Not applied.
	CodeUnsupported
	// CodeCrossSlot is a command whose keys are in different slots, on the cluster port. Not applied.
	CodeCrossSlot
	// CodeMoved tells a cluster client which node owns the slot. Not applied.
	CodeMoved
	// CodeNotLeader is only used between nodes: the replica that was asked does not lead the shard. Not applied.
	CodeNotLeader
	// CodeTryAgain is a temporary refusal, for example because a queue is full. Not applied.
	CodeTryAgain
	// CodeClusterDown means that the shard has no leader that can reach a majority. Not applied.
	CodeClusterDown
	// CodeLoading means that the node is starting, or belongs to no cluster yet. Not applied.
	CodeLoading
	// CodeUnknown means that the write may or may not have been applied, now or later. Clients must not
	// retry it blindly.
	CodeUnknown
	// CodeReadOnly means that the node refuses writes, for example because its disk is nearly full.
	// Not applied.
	CodeReadOnly
	// CodeAuth is a failed or missing authentication. Not applied.
	CodeAuth
	// CodeNoRoom is only used inside a node: the replies before a read have used up [MaxReplyBytes]. The node repeats
	// the read once it has sent them.
	CodeNoRoom
	// CodeReused is a request id that was used for another command. Not applied.
	CodeReused
	// CodeKeyExists means that the command would create a key that exists already. Not applied.
	CodeKeyExists
	// CodeDamagedValue is a value with the header of the format that the command needs, and invalid content after it.
	// Not applied.
	CodeDamagedValue
	// CodeNoPermission is a command or a key that the user may not use. Not applied.
	CodeNoPermission
	// CodeOvertaken is a change of the cluster that was planned for an older state of the cluster. Not applied.
	CodeOvertaken
	// CodeNoScript means that no script with the given hash is loaded. Not applied.
	CodeNoScript
	// CodeScript is an error that a script made; its message begins with the script's own prefix. If the script
	// returned the error, its writes before that are applied; if it raised the error, nothing is.
	CodeScript
	// CodeNoGroup means that the stream has no consumer group of that name. Not applied.
	CodeNoGroup
	// CodeGroupExists means that the command would create a consumer group that exists already. Not applied.
	CodeGroupExists
	// CodeClosed means that the cluster takes no writes of clients. Not applied.
	CodeClosed
	// CodeFull means that the database has reached its limit, and nothing is evicted from it. Not applied.
	CodeFull
	// CodeBusy means that a script has held the shard for longer than the setting busy-reply-threshold. Not applied.
	CodeBusy
	// CodeRolledBack means that a condition or an operation of a transaction has failed; the message names it. Not
	// applied.
	CodeRolledBack
	codeCount
)

// Outcome says whether a write that failed was applied.
type Outcome uint8

// The three outcomes.
const (
	OutcomeNotApplied Outcome = iota
	OutcomeApplied
	OutcomeUnknown
)

// codes has the name, the Redis prefix and the HTTP status of each code.
var codes = [codeCount]struct {
	name   string
	prefix string
	status int
}{
	CodeInternal:     {"internal", "INTERNAL", 500},
	CodeInvalid:      {"invalid", "ERR", 400},
	CodeWrongType:    {"wrong-type", "WRONGTYPE", 409},
	CodeTooLarge:     {"too-large", "ERR", 413},
	CodeUnsupported:  {"unsupported", "ERR", 501},
	CodeCrossSlot:    {"cross-slot", "CROSSSLOT", 400},
	CodeMoved:        {"moved", "MOVED", 307},
	CodeNotLeader:    {"not-leader", "CLUSTERDOWN", 503},
	CodeTryAgain:     {"try-again", "TRYAGAIN", 503},
	CodeClusterDown:  {"cluster-down", "CLUSTERDOWN", 503},
	CodeLoading:      {"loading", "LOADING", 503},
	CodeUnknown:      {"unknown", "UNKNOWN", 504},
	CodeReadOnly:     {"read-only", "MISCONF", 507},
	CodeAuth:         {"auth", "NOAUTH", 401},
	CodeNoRoom:       {"no-room", "TRYAGAIN", 503},
	CodeReused:       {"reused", "ERR", 422},
	CodeKeyExists:    {"key-exists", "BUSYKEY", 409},
	CodeDamagedValue: {"damaged-value", "INVALIDOBJ", 409},
	CodeNoPermission: {"no-permission", "NOPERM", 403},
	CodeOvertaken:    {"overtaken", "ERR", 409},
	CodeNoScript:     {"no-script", "NOSCRIPT", 404},
	CodeScript:       {"script", "", 400},
	CodeNoGroup:      {"no-group", "NOGROUP", 404},
	CodeGroupExists:  {"group-exists", "BUSYGROUP", 409},
	CodeClosed:       {"closed", "READONLY", 409},
	CodeFull:         {"full", "OOM", 507},
	CodeBusy:         {"busy", "BUSY", 503},
	CodeRolledBack:   {"rolled-back", "ROLLEDBACK", 409},
}

// public drops the two high bits, with which nodes refine a code among themselves.
func (c Code) public() Code { return c % 64 }

// String returns the code's name, such as "too-large".
func (c Code) String() string {
	if c.public() < codeCount {
		return codes[c.public()].name
	}
	return fmt.Sprintf("code-%d", uint8(c))
}

// Valid reports whether c is one of the codes above. Codes that other nodes have sent must be checked.
func (c Code) Valid() bool { return c < codeCount }

// Outcome says whether an operation that failed with this code may have been applied.
func (c Code) Outcome() Outcome {
	if c == CodeUnknown || c == CodeInternal || c == CodeScript {
		return OutcomeUnknown
	}
	return OutcomeNotApplied
}

// Error is an error that a client sees. It must not be changed once it is made.
type Error struct {
	Code Code
	// Message is one sentence without prefix and period. It ends with what to do next.
	Message string
	// Slot is set with CodeMoved.
	Slot Slot
	// Leader is the node to ask instead, with CodeMoved and CodeNotLeader; zero if unknown.
	Leader NodeID

	exhausted bool
}

// Errorf builds an Error with a formatted message.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Exhaustedf builds an Error with CodeTryAgain for a request that exceeds a capacity of the node, such as a memory
// budget.
func Exhaustedf(format string, args ...any) *Error {
	return &Error{Code: CodeTryAgain, Message: fmt.Sprintf(format, args...), exhausted: true}
}

// Exhausted reports whether [Exhaustedf] has built the error, in this process.
func (e *Error) Exhausted() bool { return e.exhausted }

// Error returns the Redis prefix and the message: "CLUSTERDOWN the shard has no leader".
func (e *Error) Error() string {
	if e.Code == CodeScript {
		return e.Message
	}
	return e.Prefix() + " " + e.Message
}

// Is makes errors.Is compare codes: errors.Is(err, &katakv.Error{Code: katakv.CodeMoved}).
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && (t.Code == e.Code || t.Code == e.Code.public())
}

// Prefix returns the first word of the Redis error reply.
func (e *Error) Prefix() string {
	if e.Code == CodeScript {
		word, _, _ := strings.Cut(e.Message, " ")
		return word
	}
	return codes[e.Code.public()].prefix
}

// Status returns the HTTP status.
func (e *Error) Status() int { return codes[e.Code.public()].status }
