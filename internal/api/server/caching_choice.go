package server

import (
	"strings"

	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/store/command"
)

// endCachingChoice must be called after each command but CLIENT. CLIENT CACHING applies to the next command, even a
// rejected one, or to the whole transaction that it begins.
func endCachingChoice(push *pubsub.Client, t *transaction) {
	if !t.open {
		push.EndCachingChoice()
	}
}

// endCachingChoiceAfter is endCachingChoice for a control command.
func endCachingChoiceAfter(spec *command.Spec, push *pubsub.Client, t *transaction) {
	if push.Tracking().On() && !keepsCachingChoice(spec) {
		endCachingChoice(push, t)
	}
}

// keepsCachingChoice reports whether CLIENT CACHING stays in effect after a command, as it does in Redis.
func keepsCachingChoice(spec *command.Spec) bool {
	name := spec.FullName()
	return strings.HasPrefix(name, "client|") && name != "client|setinfo"
}
