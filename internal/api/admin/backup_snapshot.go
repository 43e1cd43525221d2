package admin

import (
	"cmp"
	"io"
	"net/http"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/store/command/internode"
)

const (
	takeSnapshotPath = "/v1/snapshot"
	sendSnapshotPath = "/v1/snapshot/shards"
)

// mayReadEverything reports whether a user can read every key through the Redis ports. A snapshot reveals no more.
func mayReadEverything(user *access.User) bool {
	return user.MayRunOnAll("dump") && user.MayRun("scan") && user.MayUseAllDatabases()
}

// takeSnapshot serves POST /v1/snapshot: the leaders of all shards pin one consistent snapshot. The response has its
// id, and for each shard the HTTP address of the node from which the client can download it, unless this node must
// relay it.
func (b *backups) takeSnapshot(w http.ResponseWriter, r *http.Request) (any, error) {
	clearDeadlines(w)
	id, pinned, err := b.backend.TakeSnapshot(r.Context())
	if err != nil {
		return nil, err
	}
	addresses := make(map[katakv.NodeID]string)
	m := b.backend.Topology().Map
	nodes := m.Nodes
	for i := range nodes {
		addresses[nodes[i].ID] = adminapi.BackupAddress(nodes[i].Addresses, entranceOf(r).redisPort)
	}
	if len(nodes) == 1 && r.Host != "" { // a single node advertises a loopback address
		addresses[nodes[0].ID] = r.Host
	}
	snapshot := backup.Snapshot{ID: id, Shards: make([]backup.PinnedShard, len(pinned))}
	for i, p := range pinned {
		snapshot.Shards[i] = backup.PinnedShard{
			Shard: p.Shard, Index: p.Index, Node: p.Node, Address: addresses[p.Node],
		}
	}
	return snapshot, nil
}

// sendSnapshot streams shards of the snapshot ?id= that this node has pinned, in the format of backup.SendSnapshot. The
// path is open to users who may only read all keys, so function libraries are omitted unless the user may run SAVE or
// FUNCTION DUMP. With ?node=, it relays the shards that another node has pinned.
func (b *backups) sendSnapshot(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.ParseInt(r.URL.Query().Get("id"), 10, 64)
	if err != nil || id <= 0 {
		writeCode(w, katakv.CodeInvalid, "id is missing or invalid: use the one that POST "+takeSnapshotPath+" returns")
		return
	}
	node, err := strconv.ParseUint(cmp.Or(r.URL.Query().Get("node"), "0"), 10, 32)
	if err != nil {
		writeCode(w, katakv.CodeInvalid, "node is invalid: use the number that POST "+takeSnapshotPath+" returns")
		return
	}
	request := backup.SnapshotRequest{Node: katakv.NodeID(node), ID: internode.SnapshotID(id)}
	if user := auth.UserOf(r.Context()); !user.MayRunOnAll("save") && !user.MayRun("function|dump") {
		request.WithoutFunctions = lacks(user, "function|dump")
	}
	// The minimum rate is 1 byte per second: minBackupRate does not apply to snapshots.
	sendShards(w, r, 1, func(shards []katakv.ShardID, rate int, out io.Writer) error {
		request.Shards, request.BytesPerSecond = shards, rate
		return b.backend.SendSnapshot(r.Context(), request, out)
	})
}
