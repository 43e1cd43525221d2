package access_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/store/command"
)

func TestPrefixes(t *testing.T) {
	args := words("FT.SEARCH", "books", "*")
	spec, _ := command.Resolve(args)
	for _, tt := range []struct {
		rules, prefixes string // separated by commas
		want            access.Reason
	}{
		{"+@search,~*", "", access.Allowed},
		{"+@read,%R~*", "", access.Allowed},
		{"+ft.search,~a*,%R~b:*", "a:1,b:", access.Allowed},
		{"+ft.search|books,~t[0-9]:*:doc:*", "t1:x:doc:", access.Allowed},
		{"+ft.search|films,~*", "a", access.DeniedCommand},
		{"+@all,-@search,~*", "a", access.DeniedCommand},
		{"+@all,-ft.search,~*", "a", access.DeniedCommand},
		{"+@all,~a*", "", access.DeniedKey},
		{"+@all,~a*", "a,b", access.DeniedKey},
		{"+@all,~a:1*", "a:", access.DeniedKey},
		{"+@all,%W~a*", "a", access.DeniedKey},
		{"+@all,~a:,~*:,~a?", "a:", access.DeniedKey},
		{`+@all,~a\*,~a[*`, "a*", access.DeniedKey},
		{"+@search,~a*,(+get ~b*)", "b", access.DeniedKey},
		{"+get,~a*,(+@search ~b*)", "b", access.Allowed},
	} {
		u, err := access.New("u").With(words(strings.Split(tt.rules, ",")...))
		if err != nil {
			t.Fatal(err)
		}
		if got := u.CheckPrefixes(spec, args, strings.Split(tt.prefixes, ","), command.NeedsRead); got.Reason != tt.want {
			t.Errorf("%s for the prefixes %q: got %+v, want reason %d", tt.rules, tt.prefixes, got, tt.want)
		}
	}
}
