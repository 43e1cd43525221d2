package admin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// locateTimeout is how long a replica may take to answer for a key.
const locateTimeout = 2 * time.Second

// Place is the answer of /v1/locate: where a key is stored, and what each replica has.
type Place struct {
	Slot     katakv.Slot    `json:"slot"`
	Shard    katakv.ShardID `json:"shard"`
	Leader   katakv.NodeID  `json:"leader"` // the last known one
	Replicas []PlaceRow     `json:"replicas"`
	// ReadOnly says that the user may not change the key.
	ReadOnly bool `json:"readOnly,omitempty"`
}

// PlaceRow is the state of a key on one replica.
type PlaceRow struct {
	placement.Replica
	// Problem says why the replica's state is not known.
	Problem string `json:"problem,omitempty"`
	// Revision is that of the record at Index; empty: the replica has no such key.
	Revision string       `json:"revision,omitempty"`
	Index    katakv.Index `json:"index,omitempty"`
}

// locate serves /v1/locate?key=KEY&database=N: the key's slot, shard and leader, and its revision on each replica. That
// reveals whether the key exists, so the user must be allowed to read it.
func (h *handler) locate(_ http.ResponseWriter, r *http.Request) (any, error) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	key := values.Get("key")
	database, invalid := strconv.ParseUint(cmp.Or(values.Get("database"), "0"), 10, 8)
	if invalid != nil || database >= slot.Single {
		return nil, katakv.Errorf(katakv.CodeInvalid, "database must be a number from 0 to %d", slot.Single-1)
	}
	values.Del("database")
	if err != nil || len(values) != 1 || len(values["key"]) != 1 || len(key) > katakv.MaxKeyBytes {
		return nil, katakv.Errorf(katakv.CodeInvalid, "name one key, percent-encoded, as in /v1/locate?key=user:1")
	}
	user := auth.UserOf(r.Context())
	if denied := user.CheckDatabase(uint8(database)); denied != nil {
		return nil, denied
	}
	if !user.MayRead([]byte(key)) {
		return nil, katakv.Errorf(katakv.CodeNoPermission, "No permissions to access a key")
	}
	ctx, _ := h.authorizer.peerContext(r)
	t := h.backend.Topology()
	if t.Map == nil || ctx == nil {
		return nil, router.ErrNoCluster
	}
	place := Place{Slot: slot.In(uint8(database), []byte(key)), ReadOnly: !mayChange(user, key)}
	for i := range t.Map.Shards {
		if s := &t.Map.Shards[i]; s.Slots != nil && s.Slots.Contains(place.Slot) {
			place.Shard, place.Leader = s.ID, t.Leaders[i]
			place.Replicas = h.queryReplicas(ctx, t.Map, s, uint8(database), key)
		}
	}
	return place, nil
}

// usualWrites has a command for each way in which the console changes a key, with the arguments after the key.
var usualWrites = map[string]string{
	"set": "v", "del": "", "expire": "1", "hsetex": "fields 1 f v", "rpush": "v", "sadd": "v", "zadd": "1 v",
	"xadd": "* f v", "json.set": "$ 1",
}

// mayChange reports whether a user may run one of usualWrites on a key.
func mayChange(user *access.User, key string) bool {
	for name, rest := range usualWrites {
		op := command.New(name, append([][]byte{[]byte(key)}, bytes.Fields([]byte(rest))...)...)
		if user.CheckOperation(&op).Reason == access.Allowed {
			return true
		}
	}
	return false
}

// queryReplicas reads a key's revision from all replicas of its shard concurrently, for /v1/locate. The reads are
// eventually consistent, so that each replica answers from its own state instead of the leader's. A replica that fails
// or times out gets a Problem in its row.
func (h *handler) queryReplicas(
	ctx context.Context, m *placement.Map, s *placement.Shard, database uint8, key string,
) []PlaceRow {
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	rows := make([]PlaceRow, len(s.Replicas))
	query := "?consistency=eventual"
	if database != 0 {
		query += fmt.Sprint("&database=", database)
	}
	query += "&items=1" // the only read that works for keys of all types
	var group sync.WaitGroup
	for i, replica := range s.Replicas {
		rows[i].Replica = replica
		group.Go(func() {
			if err := rows[i].fetch(ctx, h.peerOf(m, replica.Node), key, query); err != nil {
				rows[i].Problem = err.Error()
			}
		})
	}
	group.Wait()
	return rows
}

// fetch fills the row with a key's revision and the log index on one replica, by a HEAD request to the key-value API of
// its node. A missing key (404) is a valid result. A response from another node is an error: the read was
// then forwarded, and says nothing about this replica.
func (row *PlaceRow) fetch(ctx context.Context, node peer, key, query string) error {
	target := "http://" + node.address + httpapi.Path + "/" + url.PathEscape(key) + query
	if key == "" {
		target += "&key="
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, target, http.NoBody)
	if err != nil {
		return err
	}
	response, err := node.client.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err // the caller knows the address
	} else if err != nil {
		return err
	}
	defer response.Body.Close()
	header := response.Header
	switch {
	case response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNotFound:
		return fmt.Errorf("it answered %s", response.Status)
	case header.Get("Kata-Node") != strconv.FormatUint(uint64(row.Node), 10):
		return errors.New("its replica cannot answer yet")
	}
	index, err := strconv.ParseUint(header.Get("Kata-Index"), 10, 64)
	if err != nil {
		return fmt.Errorf("read its index: %w", err)
	}
	row.Index, row.Revision = katakv.Index(index), strings.Trim(header.Get("ETag"), `"`)
	return nil
}
