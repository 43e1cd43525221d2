package adminapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/internode"
)

const (
	// BackupStall is how long a client may take to read the next chunk of a backup, or to send a frame for a restore.
	BackupStall = 30 * time.Second
	// MaxRestores bounds how many frames a node restores at a time, and so their memory: only one of them may be large.
	MaxRestores = 32
	// snapshotTimeout is long enough for all attempts of a node to take a snapshot, and the pauses between them.
	snapshotTimeout = time.Minute
)

// Databases is the answer of /v1/databases: how many keys each database has. Empty ones are left out.
type Databases struct {
	Databases []Database `json:"databases"`
}

// Database is one database. Number 16 is database 0 of the plain port, if the setting plain-database-0 is single.
type Database struct {
	Number uint8 `json:"number"`
	Keys   int64 `json:"keys"`
}

// restoreClient keeps connections open: a restore sends many frames over each.
var restoreClient = &http.Client{Transport: &http.Transport{
	MaxIdleConnsPerHost: MaxRestores, ExpectContinueTimeout: BackupStall,
}}

// BackupClient connects package backup with a cluster, through the HTTP port of one of its nodes.
type BackupClient struct {
	Address string
	// Fallbacks are the nodes through which a restore finishes if the one at Address hangs.
	Fallbacks []string
	// Timeout is for requests that need no data to be read or written.
	Timeout time.Duration
	// Rate limits how many bytes a second each node sends for a backup; zero: the limit for copying replicas.
	Rate int64
	// SharedRate divides Rate among the nodes that send a snapshot.
	SharedRate bool
}

// relayMark follows the address of a node that relays a snapshot, and precedes the number of the node that has it.
const relayMark = ", for n"

// BackupAddress returns the HTTP address at which a backup or restore reaches a node, or "" if it must go through the
// node that it has asked first. tunneled says that it could not reach the HTTP port of even that node.
func BackupAddress(node placement.Addresses, tunneled bool) string {
	if tunneled || isLoopback(node.HTTP) && !isLoopback(node.Peer) {
		return ""
	}
	return node.HTTP
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // empty for a closed port
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// Look returns what a backup or restore must know about the cluster: its settings, the shards that each node leads, and
// the addresses of the nodes that accept requests. It fails if a data shard has no known leader. It implements
// backup.Source and backup.Target.
func (c BackupClient) Look(ctx context.Context) (*backup.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var view ClusterView
	if err := Fetch(ctx, c.Address, "/v1/cluster", &view); err != nil {
		return nil, markFinal(err)
	}
	out := &backup.Cluster{
		ID: view.Cluster, Epoch: view.Epoch, FeatureLevel: view.FeatureLevel, Settings: view.Settings,
		Leaders: make(map[string][]katakv.ShardID),
	}
	if len(view.Nodes) == 1 { // a single node advertises a loopback address
		view.Nodes[0].Addresses.HTTP = c.Address
	}
	addresses, tunneled := make(map[katakv.NodeID]string), redisPortOf(ctx, c.Address) != ""
	for i := range view.Nodes {
		n := &view.Nodes[i]
		address := cmp.Or(BackupAddress(n.Addresses, tunneled), c.Address)
		addresses[n.ID] = address
		if !n.Silent && n.State == "active" && !slices.Contains(out.Addresses, address) {
			out.Addresses = append(out.Addresses, address)
		}
	}
	for i := range view.Shards {
		s := &view.Shards[i]
		// The meta shard has no slots, and so no keys to back up.
		if s.Slots == nil {
			continue
		}
		address := addresses[s.Leader]
		if address == "" {
			return nil, fmt.Errorf("%v %w", s.ID, backup.ErrNoLeader)
		}
		out.Leaders[address] = append(out.Leaders[address], s.ID)
	}
	if len(out.Addresses) == 0 {
		out.Addresses = []string{c.Address}
	}
	return out, nil
}

// TakeSnapshot asks the node to take a consistent snapshot of all shards, which [BackupClient.OpenSnapshot] then reads.
// It implements backup.SnapshotSource.
func (c BackupClient) TakeSnapshot(ctx context.Context) (*backup.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout+c.Timeout)
	defer cancel()
	snapshot := &backup.Snapshot{}
	if err := exchange(ctx, fetchClient, http.MethodPost, c.Address+"/v1/snapshot", http.NoBody, snapshot); err != nil {
		return nil, fmt.Errorf("node at %s: %w", c.Address, markFinal(err))
	}
	for i := range snapshot.Shards {
		if p := &snapshot.Shards[i]; p.Address == "" {
			p.Address = c.Address + relayMark + strconv.FormatUint(uint64(p.Node), 10)
		}
	}
	return snapshot, nil
}

// OpenSnapshot streams shards of a snapshot from the node at address. nodes is the number of nodes that send the
// snapshot, for SharedRate. It implements backup.SnapshotSource.
func (c BackupClient) OpenSnapshot(
	ctx context.Context, address string, id internode.SnapshotID, shards []katakv.ShardID, nodes int,
) (io.ReadCloser, error) {
	rate := c.Rate
	if c.SharedRate && rate > 0 {
		// At least 1, because zero would select the node's default limit.
		rate = max(rate/int64(nodes), 1)
	}
	address, node, relayed := strings.Cut(address, relayMark)
	url := fmt.Sprintf("%s/v1/snapshot/shards?id=%d&", address, id)
	if relayed {
		url += "node=" + node + "&"
	}
	return openShards(ctx, url, shards, rate)
}

// openShards requests the backup stream of the shards from a node, and returns the response body. url must end in "?"
// or "&". rate limits the stream, in bytes per second; zero leaves the limit to the node.
func openShards(ctx context.Context, url string, shards []katakv.ShardID, rate int64) (io.ReadCloser, error) {
	names := make([]string, len(shards))
	for i, id := range shards {
		names[i] = strconv.FormatUint(uint64(id), 10)
	}
	url += "shards=" + strings.Join(names, ",")
	if rate > 0 {
		url += fmt.Sprintf("&rate=%d", rate)
	}
	response, err := request(ctx, fetchClient, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, markFinal(err)
	}
	return response.Body, nil
}

// Extras fetches what a backup contains besides keys: users and scripts. If the node denies the
// permission, the reason is returned in LeftOut instead of an error, so that the keys are still backed up. It
// implements backup.Source.
func (c BackupClient) Extras(ctx context.Context) (*backup.Extras, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	extras := &backup.Extras{}
	err := Fetch(ctx, c.Address, "/v1/backup/extras", extras)
	if reason := extrasRefusal(err); reason != "" {
		return &backup.Extras{LeftOut: []string{reason}}, nil
	}
	return extras, markFinal(err)
}

// WriteExtras restores the users and scripts of a backup. If the node denies the permission, the reason
// is returned in LeftOut instead of an error, so that the keys are still restored. It implements backup.Target.
func (c BackupClient) WriteExtras(
	ctx context.Context, extras *backup.Extras,
) (written backup.ExtrasWritten, err error) {
	ctx, cancel := context.WithTimeout(ctx, BackupStall+c.Timeout)
	defer cancel()
	data, err := json.Marshal(extras)
	if err != nil {
		return written, fmt.Errorf("encode: %w", err)
	}
	err = c.atResponsiveNode(ctx, func(ctx context.Context, address string) error {
		url := address + "/v1/restore/extras"
		return exchange(ctx, restoreClient, http.MethodPost, url, deferredBody{bytes.NewReader(data)}, &written)
	})
	if reason := extrasRefusal(err); reason != "" {
		return backup.ExtrasWritten{LeftOut: []string{reason}}, nil
	}
	return written, err
}

// extrasRefusal says why a node refused a request for users and scripts, if the keys can be saved or restored without
// them; otherwise it is empty.
func extrasRefusal(err error) string {
	refused, ok := errors.AsType[*refusedError](err)
	if ok && refused.status == http.StatusForbidden {
		return "users and scripts: " + refused.message
	}
	return ""
}

// Count returns the number of keys in each non-empty database. It has no timeout, because counting many keys takes
// long. It implements backup.Target.
func (c BackupClient) Count(ctx context.Context) (map[uint8]int64, error) {
	var answer Databases
	err := c.atResponsiveNode(ctx, func(ctx context.Context, address string) error {
		return Fetch(ctx, address, "/v1/databases", &answer)
	})
	if err != nil {
		return nil, err
	}
	keys := make(map[uint8]int64)
	for _, d := range answer.Databases {
		keys[d.Number] = d.Keys
	}
	return keys, nil
}

// Write sends one frame of a backup (a batch of records) to the node at address, which restores it. choice may select
// one source database and its target. The request is canceled if the node hangs. It implements backup.Target.
func (c BackupClient) Write(
	ctx context.Context, address string, frame backup.Frame, choice backup.Choice,
) (written backup.Written, err error) {
	ctx, cancel := context.WithTimeout(ctx, BackupStall+c.Timeout)
	defer cancel()
	query := ""
	if choice.One {
		query = fmt.Sprintf("?from=%d&into=%d", choice.From, choice.Into)
	}
	err = whileResponsive(ctx, address, func(ctx context.Context) error {
		body := deferredBody{bytes.NewReader(frame)}
		return exchange(ctx, restoreClient, http.MethodPost, address+"/v1/restore"+query, body, &written)
	})
	return written, markFinal(err)
}

// markFinal wraps an error in a backup.FinalError if a retry cannot succeed: the node has answered with an error status
// below 500, or with 501.
func markFinal(err error) error {
	refused, ok := errors.AsType[*refusedError](err)
	final := ok && (refused.status < http.StatusInternalServerError || refused.status == http.StatusNotImplemented)
	if !final {
		return err
	}
	return &backup.FinalError{Err: err}
}
