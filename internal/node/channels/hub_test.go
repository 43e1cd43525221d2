package channels_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/node/channels"
)

// client keeps what it gets, until it is full.
type client struct {
	got  []string
	full bool
}

func (c *client) Push(m *channels.Message) bool {
	if !c.full {
		c.got = append(c.got, fmt.Sprintf("%d %s %s %s", m.Kind, m.Pattern, m.Channel, m.Data))
	}
	return !c.full
}

func (*client) Lost() {}

func TestHub(t *testing.T) {
	var h channels.Hub
	a, b, full := &client{}, &client{}, &client{full: true}
	h.Subscribe(channels.Channel, "news", a)
	h.Subscribe(channels.Channel, "news", a)
	h.Subscribe(channels.Pattern, "n*", a)
	h.Subscribe(channels.Pattern, "n*", b)
	h.Subscribe(channels.ShardChannel, "news", b)
	h.Subscribe(channels.Channel, "news", full)
	if got := h.Publish(channels.Channel, "news", []byte("1")); got != 3 {
		t.Errorf("got %d receivers, want 3", got)
	}
	if got := h.Publish(channels.ShardChannel, "news", []byte("2")); got != 1 {
		t.Errorf("got %d receivers of a shard channel, want 1", got)
	}
	if got, want := h.Names(channels.Channel, nil), map[string]int{"news": 2}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	h.Unsubscribe(channels.Pattern, "n*", a)
	h.Unsubscribe(channels.Channel, "news", a)
	h.Unsubscribe(channels.Channel, "news", full)
	h.Unsubscribe(channels.Channel, "none", a)
	h.Publish(channels.Channel, "news", []byte("3"))
	if want := []string{"0  news 1", "2 n* news 1"}; !slices.Equal(a.got, want) {
		t.Errorf("got %q, want %q", a.got, want)
	}
	if want := []string{"2 n* news 1", "1  news 2", "2 n* news 3"}; !slices.Equal(b.got, want) {
		t.Errorf("got %q, want %q", b.got, want)
	}
	if got := h.Names(channels.Channel, []byte("*")); len(got) > 0 {
		t.Errorf("got %v after all have left", got)
	}
}
