package admin_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/backup"
)

// TestCutBackup has a node fail after the first chunk: the client sees an error, not a clean end of the stream.
func TestCutBackup(t *testing.T) {
	for _, failure := range []error{nil, errors.New("the disk is gone")} {
		address := serve(t, &fakeBackend{clusterMap: testMap(t), sumErr: failure})
		response, err := http.Get("http://" + address + "/v1/backup?shards=1")
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(response.Body)
		if string(data) != "first chunk" || (err == nil) != (failure == nil) {
			t.Errorf("a node with the failure %v: got %q and %v", failure, data, err)
		}
		_ = response.Body.Close()
	}
}

// TestUnknownBackupPathIsFinal asks a server that knows no such path: nobody tries that again.
func TestUnknownBackupPathIsFinal(t *testing.T) {
	address := serve(t, &fakeBackend{clusterMap: testMap(t)})
	_, err := adminapi.BackupClient{}.OpenSnapshot(t.Context(), address+"/unknown", 1, []katakv.ShardID{1}, 1)
	var lasting *backup.FinalError
	if !errors.As(err, &lasting) {
		t.Errorf("got %v", err)
	}
}

// TestRefusedFrames sends what is no frame, and what is too large for one.
func TestRefusedFrames(t *testing.T) {
	address := serve(t, &fakeBackend{clusterMap: testMap(t)})
	for body, want := range map[io.Reader]int{
		strings.NewReader("no frame, but long enough"): http.StatusBadRequest,
		strings.NewReader(""):                          http.StatusBadRequest,
		struct{ io.Reader }{strings.NewReader("?")}:    http.StatusRequestEntityTooLarge, // of unknown length
	} {
		response, err := http.Post("http://"+address+"/v1/restore", "application/octet-stream", body)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("got %d, want %d", response.StatusCode, want)
		}
	}
}
