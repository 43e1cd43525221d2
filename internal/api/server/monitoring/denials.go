package monitoring

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// maxDenials is how many entries ACL LOG keeps, as in Redis.
	maxDenials = 128
	// A denial that equals one of the newest comparedDenials entries is added to that entry if it follows within
	// sameDenial.
	sameDenial      = time.Minute
	comparedDenials = 10
	// maxDeniedBytes bounds how much of a client's arguments an entry repeats.
	maxDeniedBytes = 128
)

// DeniedAuth is the reason for a failed authentication, which no access rule has caused.
const DeniedAuth = access.Allowed

// DenialContext says where a denied command was called.
type DenialContext string

// The contexts, as ACL LOG names them.
const (
	AtTopLevel DenialContext = "toplevel"
	InMulti    DenialContext = "multi"
	InScript   DenialContext = "lua"
)

// denial is an entry of ACL LOG.
type denial struct {
	id, count                     int64
	reason, context, object, user string
	created, updated              time.Time
	client                        string
}

// denials holds the entries of ACL LOG, the newest last.
type denials struct {
	sync.Mutex
	entries []denial
	nextID  int64
}

// LogDenial records that a user was denied a command, a key, a channel or authentication. It increments the counter for
// INFO and adds an entry to ACL LOG, dropping the oldest entry if the log is full. object names what was denied.
func (m *Recorder) LogDenial(c Client, why access.Reason, object, user string, where DenialContext) {
	d, stats := &m.denials, m.stats.Load()
	reason, counter := "auth", &stats.deniedAuth
	switch why {
	case access.DeniedCommand:
		reason, counter = "command", &stats.deniedCommand
	case access.DeniedKey:
		reason, counter = "key", &stats.deniedKey
	case access.DeniedChannel:
		reason, counter = "channel", &stats.deniedChannel
	}
	counter.Add(1)
	now := m.now()
	next := denial{
		count: 1, reason: reason, context: string(where),
		object: strings.Clone(cutText(object, maxDeniedBytes)), user: strings.Clone(cutText(user, maxDeniedBytes)),
		created: now, updated: now, client: c.Describe(now),
	}
	d.Lock()
	defer d.Unlock()
	// As in Redis, a repeat of a recent denial only updates that entry and makes it the newest, so that a retrying
	// client does not push all other entries out of the log.
	for i := len(d.entries) - 1; i >= max(0, len(d.entries)-comparedDenials); i-- {
		old := d.entries[i]
		if old.reason == next.reason && old.context == next.context &&
			old.object == next.object && old.user == next.user &&
			now.Sub(old.updated) <= sameDenial {
			old.count++
			old.updated, old.client = now, next.client
			d.entries = append(slices.Delete(d.entries, i, i+1), old)
			return
		}
	}
	next.id = d.nextID
	d.nextID++
	if len(d.entries) == maxDenials {
		d.entries = slices.Delete(d.entries, 0, 1)
	}
	d.entries = append(d.entries, next)
}

// aclLog answers ACL LOG [count | RESET]. It lists this port's latest access denials, the newest first and 10 by
// default, or clears them.
func (m *Recorder) aclLog(r *control.Request) {
	d, count := &m.denials, int64(10)
	if len(r.Args) > 3 {
		r.Fail("wrong number of arguments for 'acl|log' command")
		return
	}
	if len(r.Args) == 3 {
		if control.EqualFold(r.Args[2], "reset") {
			d.Lock()
			d.entries = nil
			d.Unlock()
			r.OK()
			return
		}
		n, ok := syntax.ParseInt(r.Args[2])
		if !ok {
			r.Fail(control.NotInteger)
			return
		}
		count = max(n, 0)
	}
	d.Lock()
	defer d.Unlock()
	count = min(count, int64(len(d.entries)))
	r.W.ArrayHeader(int(count))
	now := m.now()
	for i := range int(count) {
		d.entries[len(d.entries)-1-i].write(r, now)
	}
}

// write writes one access denial as a map in the reply of ACL LOG. The age is a double in RESP3, and a string with
// three decimals in RESP2.
func (d *denial) write(r *control.Request, now time.Time) {
	r.W.MapHeader(10)
	r.W.IntField("count", d.count)
	r.W.Strings("reason", d.reason, "context", d.context, "object", d.object, "username", d.user)
	r.W.BulkString("age-seconds")
	if age := now.Sub(d.updated).Seconds(); r.W.Protocol() == resp.Protocol2 {
		r.W.BulkString(fmt.Sprintf("%.3f", age))
	} else {
		r.W.Double(age)
	}
	r.W.Strings("client-info", plainClientLine(d.client))
	r.W.IntField("entry-id", d.id)
	r.W.IntField("timestamp-created", d.created.UnixMilli())
	r.W.IntField("timestamp-last-updated", d.updated.UnixMilli())
}
