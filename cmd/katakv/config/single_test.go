package config_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/datadir"
)

// memberData returns the flag for a data directory that belongs to a cluster.
func memberData(t *testing.T, single bool) string {
	dir, err := datadir.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	id := datadir.Identity{Cluster: 7, Node: 1, Cores: 1, Stage: datadir.Active, Single: single}
	if err := errors.Join(dir.SetIdentity(id), dir.Close()); err != nil {
		t.Fatal(err)
	}
	return "data=" + dir.Path()
}

func TestSingle(t *testing.T) {
	const (
		advertised = " advertise-peer=n:1 advertise-cluster=n:2 advertise-plain=n:3 advertise-http=n:4 insecure-listen=true"
		exposed    = "peer-listen: 0.0.0.0:7100 can be reached from other machines"
	)
	image := map[string]string{"KATAKV_IN_IMAGE": "true", "KATAKV_DATA": t.TempDir()}
	single, member := memberData(t, true), memberData(t, false)
	for _, test := range []struct {
		env               map[string]string
		flags, file, want string // want is part of the error, or of Single and Listen
	}{
		{nil, "single=true", "", "true {127.0.0.1:7100 127.0.0.1:7200 0.0.0.0:6379 127.0.0.1:7400}"},
		{nil, "single=true", "plain-listen: 127.0.0.1:7300", "true {127.0.0.1:7100 127.0.0.1:7200 127.0.0.1:7300 "},
		{nil, "single=true initial-settings=shards=4", "", "true {"},
		{nil, "single=true peer-listen=n:1 insecure-listen=true join=m:1", "", "true {n:1 0.0.0.0:7200 0.0.0.0:6379 0.0.0.0:7400}"},
		{nil, "single=true peer-listen=n:1 insecure-listen=true", "", "may have lost its data"},
		{nil, single + " single=true advertise-peer=n:1", "", exposed},
		{nil, "single=true tls-cert=c tls-key=k tls-ca=a tls-mode=prefer tls-auth-clients=true", "", "also accepts plaintext"},
		{map[string]string{"KATAKV_PASSWORD_FILE": "p"}, "data=d", "", "false {127.0.0.1:7100 127.0.0.1:7200 127.0.0.1:7300 "},
		{image, "", "", "true {127.0.0.1:7100 0.0.0.0:7200 0.0.0.0:6379 0.0.0.0:7400}"},
		{image, single + advertised, "", "true {0.0.0.0:7100 0.0.0.0:7200 0.0.0.0:6379 0.0.0.0:7400}"},
		{image, advertised, "plain-listen: 127.0.0.1:1", "false {0.0.0.0:7100 0.0.0.0:7200 0.0.0.0:7300 0.0.0.0:7400}"},
		{image, member, "", exposed},
		{image, "single=false", "", exposed},
		{image, "join=m:1", "", exposed},
		{image, "", "peers: m:1", exposed},
		{image, "peers=a,b,c insecure-listen=true", "", "KATAKV_CLUSTER_SECRET"},
		{image, "peers=a,b,[::2] tls-cert=c tls-key=k tls-ca=a", "", "true {0.0.0.0:7100 0.0.0.0:7200 0.0.0.0:6379 "},
		{nil, "single=true peers=a,b,c tls-cert=c tls-key=k tls-ca=a advertise-peer=b", "", "true {0.0.0.0:7100 "},
		{nil, "single=true peers=a,b,c tls-cert=c tls-key=k tls-ca=a advertise-peer=d", "", "is not listed"},
		{nil, "single=true peers=127.0.0.1:7100,127.0.0.1:7101", "", "true {127.0.0.1:7100 "},
	} {
		cfg, err := load(t, strings.Fields(test.flags), test.env, test.file)
		if got := fmt.Sprint(cfg.Single, cfg.Listen, err); !strings.Contains(got, test.want) {
			t.Errorf("%v, flags %q, file %q: got %s, want %s", test.env, test.flags, test.file, got, test.want)
		}
	}
}

func TestSinglePassword(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]string{"data=d": "variable", "single=true": "variable", "single=true password-file=" + file: "file"} {
		cfg, err := load(t, strings.Fields(flags+" insecure-listen=true"), map[string]string{"KATAKV_PASSWORD": "variable"}, "")
		err = errors.Join(err, cfg.ReadPasswordFile())
		if err != nil || cfg.Password != want || cfg.Protected() != (want != "") {
			t.Errorf("%s: got password %q, protected %t, %v, want %q", flags, cfg.Password, cfg.Protected(), err, want)
		}
	}
}
