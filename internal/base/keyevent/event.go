package keyevent

import (
	"strconv"

	"github.com/katakv/katakv/internal/base/slot"
)

// Event is a change of a key.
type Event struct {
	Class    Classes // exactly one
	Name     string  // such as "set" or "expired"
	Database uint8
	Key      []byte
}

// Publish emits a change of a key as Redis's keyspace notifications, by calling publish for each enabled channel. The
// keyspace channel is named after the key, and its message is the event's name. The keyevent channel is named after the
// event, and its message is the key.
func (e *Event) Publish(channels Classes, publish func(channel, message []byte)) {
	database := strconv.Itoa(int(e.Database % slot.Single)) // clients know slot.Single as database 0
	if channels&Keyspace != 0 {
		publish(append([]byte("__keyspace@"+database+"__:"), e.Key...), []byte(e.Name))
	}
	if channels&Keyevent != 0 {
		publish([]byte("__keyevent@"+database+"__:"+e.Name), e.Key)
	}
}
