package config_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/cmd/katakv/config"
)

const clusterSecret = "0123456789abcdef0123456789abcdef"

func TestSecretAndExposure(t *testing.T) {
	const certificate = " tls-cert=c tls-key=k tls-ca=a"
	for _, c := range []struct {
		secret, flags, problem string
		authenticates          bool
	}{
		{"", "", "set KATAKV_CLUSTER_SECRET", false},
		{"short", "", "$KATAKV_CLUSTER_SECRET: the secret is shorter", false},
		{"", certificate, "", true},
		{"", "cluster-secret-file=f", "", true},
		{clusterSecret, "", "", true},
		{clusterSecret, "tls-mode=prefer" + certificate, "", true},
		{clusterSecret, "cluster-secret-mode=prefer" + certificate, "", true},
		{clusterSecret, "cluster-secret-mode=prefer", "--cluster-secret-mode require", false},
		{clusterSecret, "cluster-secret-mode=prefer insecure-listen=true", "", false},
		{clusterSecret, "http-listen=10.0.0.1:7400", "http-listen: 10.0.0.1:7400 can be reached", false},
	} {
		flags := strings.Fields("data=/d peer-listen=10.0.0.1:7100 " + c.flags)
		cfg, err := load(t, flags, map[string]string{"KATAKV_CLUSTER_SECRET": c.secret}, "")
		if (err == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(err), c.problem) ||
			cfg.PeersAuthenticate() != c.authenticates {
			t.Errorf("%+v: got %v, %v", c, cfg.PeersAuthenticate(), err)
		}
		if strings.Contains(fmt.Sprintf("%+v %+v %v", cfg, cfg.Secret, err), clusterSecret) {
			t.Errorf("%+v: the secret can be printed", c)
		}
	}
}

func TestSecretFile(t *testing.T) {
	overridden := func(string) (string, bool) { return "short", true }
	path := filepath.Join(t.TempDir(), clusterSecret)
	if _, err := config.LoadSecret(path, overridden); err == nil || strings.Contains(err.Error(), clusterSecret) {
		t.Errorf("the secret in place of a file name: got %v", err)
	}
	for _, c := range []struct{ text, problem string }{
		{clusterSecret, ""},
		{clusterSecret + "\n", ""},
		{"\ufeff" + clusterSecret + "\r\n", ""},
		{"\xff\xfe" + strings.Join(strings.Split(clusterSecret+"\r\n", ""), "\x00") + "\x00", ""},
		{strings.ToUpper(clusterSecret) + "\r\n\r\n" + clusterSecret, ""},
		{"", "is empty"},
		{strings.Repeat(clusterSecret, 1000), "is larger"},
	} {
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		secret, err := config.LoadSecret(path, overridden)
		if (err == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("%.80q: got %v, want %q", c.text, err, c.problem)
		} else if err == nil && !secret.Matches(fmt.Sprintf("%x", sha256.Sum256([]byte(clusterSecret)))) {
			t.Errorf("%q was read as another secret", c.text)
		}
	}
}
