package main

import (
	"testing"

	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/placement"
)

func TestDefaultAddress(t *testing.T) {
	running := func() placement.Addresses { return placement.Addresses{HTTP: deadEnd(t)} }
	serve, up, stopped := running(), running(), placement.Addresses{HTTP: "127.0.0.1:1"}
	for _, test := range []struct {
		name, variable string
		serve          placement.Addresses
		up             []placement.Addresses
		want           string
	}{
		{"serve before all", "node:7300", serve, []placement.Addresses{up}, serve.HTTP},
		{"the variable before up", "node:7300", stopped, []placement.Addresses{up}, "node:7300"},
		{"the first running node of up", "", stopped, []placement.Addresses{stopped, up}, up.HTTP},
		{"nothing runs", "", stopped, nil, stopped.HTTP},
	} {
		t.Setenv("KATAKV_ADDR", test.variable)
		if got := defaultAddress(t.Context(), discovery.HTTP, test.serve, test.up); got != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}

func TestConfiguredHTTPAddress(t *testing.T) {
	for listen, want := range map[string]string{
		"": "", "no port": "", "10.0.0.1:8400": "10.0.0.1:8400", "[::1]:8400": "[::1]:8400",
		":8400": "127.0.0.1:8400", "0.0.0.0:8400": "127.0.0.1:8400", "[::]:8400": "127.0.0.1:8400", "localhost:8400": "127.0.0.1:8400",
	} {
		t.Setenv("KATAKV_HTTP_LISTEN", listen)
		if got := configuredHTTPAddress(); got != want {
			t.Errorf("%q: got %q, want %q", listen, got, want)
		}
	}
}
