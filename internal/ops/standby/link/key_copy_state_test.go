package link

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// upgradedNode is a node of a standby whose internal database has only the state of a key copy.
type upgradedNode struct {
	Node
	state string
}

func (upgradedNode) Map() *placement.Map {
	return &placement.Map{Users: []placement.User{{Name: "app"}}}
}

func (n upgradedNode) Ask(_ context.Context, operations []command.Operation) []command.Reply {
	if string(operations[0].Args[1]) != "state" {
		return []command.Reply{{Kind: command.ReplyNil}}
	}
	return []command.Reply{command.BulkReply([]byte(n.state))}
}

func TestStandbyContinuesFromAStoredKeyCopy(t *testing.T) {
	const primary katakv.ClusterID = 42
	at := standby.Link{Follow: "katakv://a:1", Since: 3, By: 7}
	recovered, anew, elsewhere, resynced := at, at, at, at
	recovered.By, anew.Since, elsewhere.Follow, resynced.Resync = 8, 9, "katakv://b:1", 5
	for name, test := range map[string]struct {
		link           standby.Link
		reason         string
		primary        katakv.ClusterID
		started, waits bool
	}{
		"the same link":              {link: at, primary: primary, started: true},
		"after 'katakv recover'":     {link: recovered, primary: primary, started: true},
		"stopped":                    {link: at, reason: "replaced", started: true, waits: true},
		"stopped and recovered":      {link: recovered, reason: "replaced", started: true, waits: true},
		"after follow=resync":        {link: resynced, reason: "replaced", started: true},
		"after clients have written": {link: anew, reason: "replaced"},
		"another primary":            {link: elsewhere, reason: "replaced"},
	} {
		state := fmt.Sprintf(`{"follow":"katakv://a:1","since":3,"by":7,"import":{"positions":{"a":{"history":%q}},`+
			`"jobs":null,"processes":{"a":"katakv"},"stopped":%q}}`, session.Position{1: {Next: 9}}.Text(primary), test.reason)
		r := New(Config{Node: upgradedNode{state: state}, Logger: slog.New(slog.DiscardHandler)})
		status, err := r.ReadStatus(t.Context(), test.link)
		advises := strings.Contains(status.Problem, "follow=resync")
		if err != nil || status.Started != test.started || status.Stopped != test.waits || advises != test.waits {
			t.Errorf("%s: got %+v, %v", name, status, err)
		}
		origin, ready := r.awaitOrigin(t.Context(), test.link)
		if ready == test.waits || origin.Primary != test.primary || slices.Contains(origin.OwnUsers, "app") != (ready && test.started) {
			t.Errorf("%s: got %+v, ready %t", name, origin, ready)
		}
		if test.primary != 0 && !slices.Equal(origin.Cursors, standby.Cursors{{Shard: 1, Next: 9, Lost: true}}) {
			t.Errorf("%s: got the cursors %+v, want one that forces a base copy", name, origin.Cursors)
		}
	}
}
