package redisserver

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// wantOutput runs a command of katakv, and checks its exit code and a part of its output.
func (s *server) wantOutput(code int, text, command string) {
	s.t.Helper()
	if output, got := s.run("", harness.Executable, strings.Fields(command)...); got != code || !strings.Contains(output, text) {
		s.t.Fatalf("katakv %s: got %d, want %d and %q:\n%s", command, got, code, text, output)
	}
}

// administer is wantOutput through the server's Redis port.
func (s *server) administer(code int, text, command string) {
	s.t.Helper()
	s.wantOutput(code, text, command+" --addr "+s.address())
}

// settledView waits until the server's cluster has three nodes with all replicas.
func (s *server) settledView() (view adminapi.ClusterView) {
	s.t.Helper()
	harness.Eventually(s.t, func() error {
		output, _ := s.run("", harness.Executable, "status", "--json", "--addr", s.address())
		view = adminapi.ClusterView{}
		if json.Unmarshal([]byte(output), &view) != nil || len(view.Nodes) != 3 || view.Settings.Replicas != 3 ||
			view.Moving+view.Planned > 0 || view.RestartBlockers() != "" {
			return errors.New(output)
		}
		return nil
	})
	return view
}

func TestCommandsOnMembers(t *testing.T) {
	m, web := newMembers(t, "KATAKV_PASSWORD=secret"), require.FreeAddr(t)
	m[2].env = append(m[2].env, "KATAKV_HTTP_LISTEN="+web)
	m.start("")
	s, last := m[0], m[2].settledView().Self.String()
	s.want("AUTH secret => OK\nMSET a 1 b 2 c 3 => OK")
	for _, command := range []string{"split s1 --wait", "status --wait", "status", "health", "top --json"} {
		s.administer(0, "", command)
	}
	s.administer(1, "KATAKV_HTTP_LISTEN", "set archive=file://"+s.path("archive"))
	for _, s := range m { // each shard is relayed by at least one of them
		s.administer(0, "3 keys", "backup backup")
		s.administer(0, "consistent snapshot at", "export copy.rdb")
	}
	s.want("AUTH secret => OK\nFLUSHALL => OK")
	s.administer(0, "3 keys", "restore backup")
	s.want(`AUTH secret => OK
		MGET a b c => "1","2","3"`)
	harness.Eventually(t, func() error { return consoleSeesAll(t.Context(), web) })

	s.administer(0, "Done", "set replicas=2 --wait")
	s.administer(0, "Done", "drain "+last+" --wait")
	m[2].kill()
	for _, survivor := range m[:2] { // the controller revives a dead node that it still hears
		harness.Eventually(t, func() error {
			output, _ := survivor.run("", harness.Executable, "status", "--addr", survivor.address())
			if !strings.Contains(output, last+" is down") {
				return errors.New(output)
			}
			return nil
		})
	}
	s.administer(0, "Done", "dead "+last)
	s.administer(0, "Done", "remove "+last)
}

// consoleSeesAll checks the requests for which a node asks the other two.
func consoleSeesAll(ctx context.Context, web string) error {
	ctx, cancel := context.WithCancel(adminapi.WithClientOptions(ctx, adminapi.ClientOptions{Password: "secret"}))
	defer cancel()
	var history admin.History
	var place admin.Place
	err := errors.Join(adminapi.Fetch(ctx, web, "/v1/history?node=1&node=2&node=3", &history),
		adminapi.Fetch(ctx, web, "/v1/locate?key=a", &place))
	if err != nil {
		return err
	}
	for i := range 3 {
		if history.Series[i].Error != "" || place.Replicas[i].Revision == "" {
			return fmt.Errorf("%+v, %+v", history, place)
		}
	}
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://default:secret@"+web+"/v1/watch", http.NoBody)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() && !strings.Contains(lines.Text(), "lagEntries") {
	}
	if strings.Count(lines.Text(), `"data":`) != 3 {
		return fmt.Errorf("the load is %q", lines.Text())
	}
	return nil
}
