package link

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

const own, foreign katakv.ClusterID = 1, 2

// contactByName answers for hosts whose names say what they do.
func contactByName(ctx context.Context, addr string) contact {
	switch host, _, _ := strings.Cut(addr, ":"); host {
	case "own":
		return contact{plain: addr, http: addr, cluster: own.String()}
	case "foreign":
		return contact{plain: addr, http: addr, cluster: foreign.String()}
	case "silent":
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		<-ctx.Done()
	}
	return contact{plain: addr, err: errors.New("no answer")}
}

func TestFindNode(t *testing.T) {
	for name, test := range map[string]struct {
		cluster             katakv.ClusterID
		configured, learned string
		want                string // the address, or a part of the error
	}{
		"configured first":          {own, "own:1", "own:2", "own:1"},
		"all were replaced":         {own, "gone:1 silent:2 silent:3", "silent:4 own:5", "own:5"},
		"an address was reused":     {own, "foreign:1", "foreign:2 own:3", "own:3"},
		"never a learned stranger":  {own, "gone:1", "foreign:2", "foreign:2: it belongs to another cluster"},
		"the primary was recreated": {own, "gone:1 foreign:2", "gone:3", "foreign:2"},
		"a resync follows the URL":  {0, "gone:1", "foreign:2", "connect to the primary: gone:1: no answer"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPrimary(t.Context(), placement.Followed{Addrs: strings.Fields(test.configured)}, Access{})
				p.contact, p.cluster, p.learned = contactByName, test.cluster, strings.Fields(test.learned)
				began := time.Now()
				err := p.findNode()
				isRight := p.node.plain == test.want
				if err != nil {
					isRight = strings.Contains(test.want, " ") && strings.Contains(err.Error(), test.want)
				}
				if !isRight || time.Since(began) >= dialTimeout {
					t.Errorf("got %q, %v after %v; want %q", p.node.plain, err, time.Since(began), test.want)
				}
			})
		})
	}
}

func TestListNodes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"cluster":"%v","nodes":[
			{"state":"draining","addresses":{"plain":"127.0.0.1:1"}},
			{"state":"dead","addresses":{"plain":"127.0.0.1:2"}},
			{"state":"active","addresses":{"plain":""}},
			{"state":"active","addresses":{"plain":"127.0.0.1:4"}}]}`, own)
	}))
	defer server.Close()
	all := []string{"127.0.0.1:4", "127.0.0.1:1"}
	for name, test := range map[string]struct {
		cluster katakv.ClusterID
		used    string
		want    []string
	}{
		"direct":          {own, "127.0.0.1:1", all},
		"by another name": {own, "localhost:1", all},
		"through a proxy": {own, "127.0.0.2:1", nil},
		"another cluster": {foreign, "127.0.0.1:1", nil},
	} {
		p := newPrimary(t.Context(), placement.Followed{}, Access{})
		p.node = contact{plain: test.used, http: server.Listener.Addr().String()}
		got, err := p.listNodes(test.cluster)
		if err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, test.want)
		}
		p.http.CloseIdleConnections()
	}
}
