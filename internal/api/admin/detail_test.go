package admin_test

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

type handingOffBackend struct{ *fakeBackend }

func (handingOffBackend) Change(context.Context, placement.Change) error {
	return &affinity.HandOffError{Node: 2}
}

// TestDetails checks the field detail, and the texts beside it.
func TestDetails(t *testing.T) {
	address := serve(t, handingOffBackend{&fakeBackend{clusterMap: testMap(t)}})
	response, err := http.Post("http://"+address+"/v1/cluster/apply", "application/json", strings.NewReader(`{"setHold":{"hold":true}}`))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var got struct{ Code, Message, Detail string }
	if err := json.NewDecoder(response.Body).Decode(&got); err != nil || got.Code != katakv.CodeTryAgain.String() ||
		got.Detail != "handoff-pending" || !strings.Contains(got.Message, "is still handing off its clients") {
		t.Errorf("got %+v, %v", got, err)
	}

	m := testMap(t)
	m.Node(2).State = placement.NodeDraining
	for i := range m.Shards {
		m.Shards[i].Replicas = slices.DeleteFunc(m.Shards[i].Replicas, func(r placement.Replica) bool { return r.Node == 2 })
	}
	status, body := request(t, http.MethodGet, serve(t, &fakeBackend{clusterMap: m}), "/readyz")
	if status != http.StatusServiceUnavailable || !strings.Contains(body, `"detail": "drained"`) ||
		!strings.Contains(body, "this node is drained: remove it, or run katakv undrain") {
		t.Errorf("got %d, %s", status, body)
	}
}
