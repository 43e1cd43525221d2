package remote

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseSentinelURL(t *testing.T) {
	for url, want := range map[string]string{
		"redis+sentinel://a,b:1,[::1]:2/main":              "{[a:26379 b:1 [::1]:2] main  } : -1 false",
		"rediss+sentinel://u:p%40ss@a:1/main/3":            "{[a:1] main  } u:p@ss 3 true",
		"redis-sentinel://:p@a:1,b:2/3#main":               "{[a:1 b:2] main  } :p 3 false",
		"redis-sentinel://a#main":                          "{[a:26379] main  } : -1 false",
		"redis+sentinel://a/main?sentinel_username=s":      "{[a:26379] main s } : -1 false",
		"redis+sentinel://a/main/0?sentinel_password=s%26": "{[a:26379] main  s&} : 0 false",
	} {
		s, err := ParseURL(url)
		if err != nil {
			t.Errorf("%s: %v", url, err)
			continue
		}
		if got := fmt.Sprintf("%v %s:%s %d %t", *s.Sentinels, s.User, s.Password, s.Database, s.TLS != nil); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
	for _, rest := range []string{"", "a", "a/", "/main", "a,/main", "a:x/main", "a/main/x", "a/main/-1", "%zz@a/main"} {
		_, err := ParseURL("redis+sentinel://:secret@" + rest)
		if err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want an error without the password", rest, err)
		}
	}
}

func TestParseSource(t *testing.T) {
	tests := []struct{ url, want string }{
		{"redis://old", "old:6379 - - -1 false"},
		{"redis://ann:se%40cret@old:7000/3", "old:7000 ann se@cret 3 false"},
		{"rediss://[::1]:7000", "[::1]:7000 - - -1 true"},
		{"unix:///run/redis.sock", "/run/redis.sock - - -1 false"},
		{"old:6379", "error"},
		{"http://old", "error"},
		{"redis://", "error"},
		{"redis://old/three", "error"},
		{"unix://run/redis.sock", "error"},
	}
	for _, test := range tests {
		s, err := ParseURL(test.url)
		or := func(text string) string { return strings.Join(strings.Fields(text + " -")[:1], "") }
		got := fmt.Sprintf("%s %s %s %d %v", s.Addr, or(s.User), or(s.Password), s.Database, s.TLS != nil)
		if err != nil {
			got = "error"
		}
		if got != test.want {
			t.Errorf("%s: got %s, want %s", test.url, got, test.want)
		}
	}
	if _, err := ParseURL("http://ann:secret@old"); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("the error tells the password: %v", err)
	}
}
