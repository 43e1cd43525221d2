package keycopy

import (
	"bytes"
	"context"
	"net"
	"net/http"

	"github.com/katakv/katakv/internal/ops/keycopy/remote"
	"github.com/katakv/katakv/internal/placement"
)

// checkPrimary refuses a cutover from a standby cluster: it lags, and closing it stops no client.
func (r *run) checkPrimary(ctx context.Context) error {
	info, err := r.masters.all[0].ReadInfo(ctx)
	if err == nil && info["role"] == "slave" {
		return remote.Permanentf("this cluster is a standby, so a cutover would lose writes: promote it, or export "+
			"its primary with --restart --overwrite --addr %s",
			net.JoinHostPort(info["master_host"], info["master_port"]))
	}
	return err
}

// setReadOnly makes the source, a KataKV cluster, reject or accept writes. No write is in flight once it is read-only.
func (f *feed) setReadOnly(ctx context.Context, readOnly bool) error {
	return f.withNode(ctx, func() error {
		if s := f.run.config.Switch; readOnly && len(s.Reopen) == 0 { // first, because the response may be lost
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
