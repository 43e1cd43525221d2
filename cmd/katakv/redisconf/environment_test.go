package redisconf

import (
	"slices"
	"strings"
	"testing"
)

func TestStackArgumentsOnlyRestrictAccess(t *testing.T) {
	const variable = "--port 7000 --requirepass secret --user app on >x --rename-command config c --save 60 1"
	c, err := Load(nil, nil, Environment{StackArguments: variable})
	if err != nil || c.Accounts.Password != "secret" || len(c.Accounts.lines) != 1 || c.Renames.Empty() || c.Port != defaultPort {
		t.Fatalf("got %+v, %v", c, err)
	}
	if len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], "--port, --save") {
		t.Errorf("got the warnings %q", c.Warnings)
	}
	if c, err = Load([]string{"--user other on"}, nil, Environment{StackArguments: variable}); err != nil || len(c.Accounts.lines) != 2 {
		t.Errorf("beside another user: got %+v, %v", c, err)
	}
	if c, err = Load(strings.Fields(variable), nil, Environment{StackArguments: variable}); err != nil || c.Warnings != nil {
		t.Errorf("expanded by a shell: got %+v, %v", c, err)
	}
}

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
