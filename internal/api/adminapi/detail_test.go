package adminapi

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestDetailOf(t *testing.T) {
	for body, want := range map[string]Detail{
		`{"message":"any text","detail":"handoff-pending"}`: DetailHandOffPending,
		`{"reason":"any text","detail":"drained"}`:          DetailDrained,
		`{"code":"try-again","message":"no leader"}`:        "",
	} {
		if got := DetailOf(ResponseError(&http.Response{Body: io.NopCloser(strings.NewReader(body))})); got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}
