package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/tlsconfig"
)

func TestWhoSignsIn(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte(" of the file \r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, variable string
		flags          accessFlags
		want, problem  string
	}{
		{"nobody", "", accessFlags{}, "", ""},
		{"by the variable", "of the variable", accessFlags{user: "ops"}, "of the variable", ""},
		{"by the file", "of the variable", accessFlags{passwordFile: file}, " of the file ", ""},
		{"without a password", "", accessFlags{user: "ops"}, "", "KATAKV_PASSWORD"},
		{"without the file", "x", accessFlags{passwordFile: file + "2"}, "", "password-file"},
		{"a certificate alone", "", accessFlags{files: tlsconfig.Files{Cert: file}}, "", "tls-ca"},
		{"an authority that is none", "", accessFlags{files: tlsconfig.Files{CA: file}}, "", "contains no certificate"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("KATAKV_PASSWORD", c.variable)
			a, err := c.flags.read()
			switch {
			case c.problem != "":
				if err == nil || !strings.Contains(err.Error(), c.problem) {
					t.Errorf("got %v, want %q", err, c.problem)
				}
			case err != nil || a.password != c.want || a.user != c.flags.user:
				t.Errorf("got %+v, %v, want the password %q", a, err, c.want)
			}
		})
	}
}

func TestPasswordFileEncodings(t *testing.T) {
	for content, want := range map[string]string{
		"\xef\xbb\xbfpä\r\n":                "pä",
		"\xff\xfep\x00\xe4\x00\r\x00\n\x00": "pä",
		"\xfe\xff\x00p\x00\xe4":             "pä",
		"p\x00\x93\x17\x80\x41":             "p\x00\x93\x17\x80\x41", // random bytes
		"":                                  "",
	} {
		file := filepath.Join(t.TempDir(), "password")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := tlsconfig.ReadPassword("password-file", file); got != want || err != nil {
			t.Errorf("%q: got %q, %v, want %q", content, got, err, want)
		}
	}
}
