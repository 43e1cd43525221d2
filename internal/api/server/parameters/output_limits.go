package parameters

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// ClientClass is a class of client-output-buffer-limit.
type ClientClass uint8

// The classes. No client of KataKV is a replica, so that limit is only stored.
const (
	NormalClients ClientClass = iota
	ReplicaClients
	PubSubClients
	clientClasses
)

var classNames = [clientClasses]string{"normal", "slave", "pubsub"}

// String returns the name that CONFIG GET reports.
func (c ClientClass) String() string { return classNames[c] }

// OutputLimit says when a connection is closed: once more than HardBytes wait for it, or more than SoftBytes for longer
// than SoftSeconds. A size of zero is no limit.
type OutputLimit struct{ HardBytes, SoftBytes, SoftSeconds int64 }

// OutputLimits has the limit of each class.
type OutputLimits [clientClasses]OutputLimit

// DefaultOutputLimits returns Redis's defaults, but without a soft limit for subscribers: the memory of all of them
// together has a limit of its own.
func DefaultOutputLimits() OutputLimits {
	return OutputLimits{ReplicaClients: {256 << 20, 64 << 20, 60}, PubSubClients: {HardBytes: 32 << 20}}
}

// OutputBuffers enforces client-output-buffer-limit.
type OutputBuffers interface {
	OutputLimits() OutputLimits
	SetOutputLimit(class ClientClass, limit OutputLimit)
}

// outputLimits returns the parameter client-output-buffer-limit. Its value has four words for each class that changes.
func (c *Config) outputLimits() parameter {
	get := func(scope) string {
		var classes []string
		for class, l := range c.OutputBuffers.OutputLimits() {
			classes = append(classes,
				fmt.Sprintf("%v %d %d %d", ClientClass(class), l.HardBytes, l.SoftBytes, l.SoftSeconds))
		}
		return strings.Join(classes, " ")
	}
	set := func(to *change, value string) string {
		const wordsPerClass = 4
		words := strings.Fields(value)
		if len(words) == 0 || len(words)%wordsPerClass != 0 {
			return "Wrong number of arguments in buffer limit configuration."
		}
		limits := map[ClientClass]OutputLimit{}
		for words := range slices.Chunk(words, wordsPerClass) {
			class, valid := parseClientClass(words[0])
			if !valid {
				return "Invalid client class specified in buffer limit configuration."
			}
			limits[class], valid = parseOutputLimit(words[1], words[2], words[3])
			if !valid {
				return "Error in hard, soft or soft_seconds setting in buffer limit configuration."
			}
		}
		for class, limit := range limits {
			to.local = append(to.local, func() { c.OutputBuffers.SetOutputLimit(class, limit) })
		}
		return ""
	}
	return parameter{name: "client-output-buffer-limit", get: get, set: set}
}

func parseClientClass(name string) (_ ClientClass, valid bool) {
	if strings.EqualFold(name, "replica") {
		return ReplicaClients, true
	}
	at := slices.Index(classNames[:], strings.ToLower(name))
	return ClientClass(at), at >= 0
}

func parseOutputLimit(hard, soft, seconds string) (_ OutputLimit, valid bool) {
	hardBytes, validHard := ParseMemory(hard)
	softBytes, validSoft := ParseMemory(soft)
	softSeconds, wrong := parseRange(0, math.MaxInt32)(seconds)
	return OutputLimit{hardBytes, softBytes, softSeconds}, validHard && validSoft && wrong == ""
}
