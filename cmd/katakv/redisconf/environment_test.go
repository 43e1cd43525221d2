package redisconf

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyNamedUnknownDirectivesAreIgnored(t *testing.T) {
	for line, starts := range map[string]bool{
		"--new-one 1 --new-two 2": true, "--new-three 3": false, "--replicaof host 1": false,
		"--backupdirname b --backup-sealed-ttl 0 --bgsave-default-method fork": true, "--preload-file rdb:/a": false,
	} {
		if _, err := Load(strings.Fields(line), nil, Environment{IgnoreDirectives: "new-one, New-Two replicaof"}); (err == nil) != starts {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestSecrets(t *testing.T) {
	args := []string{"a.conf", "--RequirePass", "--x", "--port", "1", "--masterauth y", "--user", "u", ">z", "--save", ""}
	if got, want := Secrets(args), []string{"--x", " y", "u", ">z"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
