package keycopy

import (
	"bytes"
	"context"
	"net"
	"net/http"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/placement"
)

// checkPrimary rejects a cutover whose source is a standby KataKV cluster. A standby lags, and making it read-only
// stops no client, because clients write to the primary cluster.
func (r *run) checkPrimary(ctx context.Context) error {
	info, err := r.masters.all[0].ReadInfo(ctx)
	if err == nil && info["role"] == "slave" {
		return remote.Permanentf("this cluster is a standby, so a cutover would lose writes: promote it, or export "+
			"its primary with --restart --overwrite --addr %s",
			net.JoinHostPort(info["master_host"], info["master_port"]))
	}
	return err
}

// setReadOnly makes the source, a KataKV cluster, reject or accept writes, through its admin API. The cutover of an
// export uses it to block writes, and to unblock them after a failure. No write is in flight once the cluster is
// read-only.
func (f *feed) setReadOnly(ctx context.Context, readOnly bool) error {
	return f.withNode(ctx, func() error {
		// Record the undo command first: the request may take effect although its response is lost.
		if s := f.run.config.Switch; readOnly && len(s.Reopen) == 0 {
			s.Reopen = []Reopening{{
				Addr: f.node, Words: []string{"katakv", "set", "read-only=false"}, TLS: f.master.TLS != nil,
			}}
		}
		change := placement.Change{SetReadOnly: &placement.SetReadOnly{ReadOnly: readOnly}}
		body := bytes.NewReader(placement.EncodeChange(change))
		answer, err := f.send(ctx, f.node, http.MethodPost, "/v1/cluster/apply", nil, body)
		if err != nil {
			return err
		}
		return answer.Body.Close()
	})
}
