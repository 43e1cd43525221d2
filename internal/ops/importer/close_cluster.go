package importer

import (
	"bytes"
	"context"
	"net"
	"net/http"

	"github.com/katakv/katakv/internal/placement"
)

// checkPrimary refuses a cutover from a standby cluster: it lags, and closing it stops no client.
func (r *run) checkPrimary(ctx context.Context) error {
	conn, err := r.masters.all[0].dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	info, err := readInfo(ctx, conn)
	if err == nil && info["role"] == "slave" {
		return lasting("this cluster is a standby, so a cutover would lose writes: promote it, or export its primary "+
			"with --restart --overwrite --addr %s", net.JoinHostPort(info["master_host"], info["master_port"]))
	}
	return err
}

// closeCluster lets the source, a KataKV cluster, refuse writes. No write is under way any more when it returns.
func (f *feed) closeCluster(ctx context.Context, s *Switch) error {
	if err := f.use(ctx); err != nil {
		return err
	}
	defer f.release()
	if len(s.Reopen) == 0 {
		s.Reopen = []Reopening{{
			Addr: f.node, Words: []string{"katakv", "set", "read-only=false"}, TLS: f.master.TLS != nil,
		}}
	}
	return f.setReadOnly(ctx, true)
}

// openCluster lets the source take writes again.
func (f *feed) openCluster(ctx context.Context) error {
	if err := f.use(ctx); err != nil {
		return err
	}
	defer f.release()
	return f.setReadOnly(ctx, false)
}

// setReadOnly needs the right to use the node.
func (f *feed) setReadOnly(ctx context.Context, readOnly bool) error {
	if err := f.findNode(ctx); err != nil {
		return err
	}
	change := placement.Change{SetReadOnly: &placement.SetReadOnly{ReadOnly: readOnly}}
	body := bytes.NewReader(placement.EncodeChange(change))
	answer, err := f.send(ctx, f.node, http.MethodPost, "/v1/cluster/apply", nil, body)
	if err != nil {
		f.node = ""
		return err
	}
	return answer.Body.Close()
}
