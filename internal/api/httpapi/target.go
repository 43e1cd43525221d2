package httpapi

import (
	"net/url"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// paramKey gives the key for Path + "/". It is for keys that cannot stand in a path: clients and proxies remove "." and
// "..", escaped or not, and an empty key would be invisible.
const paramKey = "key"

// keyOf returns the key in a URL below base: everything after the slash, percent-decoded, or else paramKey. Slashes in
// a key may be escaped or not. parameters are the other query parameters that the method accepts. Any further one is an
// error, because it may be the rest of a key with an unescaped "?".
func keyOf(u *url.URL, base string, parameters []string) ([]byte, *katakv.Error) {
	values, err := url.ParseQuery(u.RawQuery)
	named := values[paramKey]
	delete(values, paramKey)
	known := append([]string{paramConsistency, paramDatabase}, parameters...) // read by other functions
	for _, name := range known {
		delete(values, name)
	}
	if err != nil || len(values) > 0 {
		return nil, katakv.Errorf(katakv.CodeInvalid,
			"unknown parameter: this method accepts only %s; encode a ? in the key as %%3F",
			strings.Join(known, ", "))
	}
	key, err := url.PathUnescape(strings.TrimPrefix(u.EscapedPath(), base+"/"))
	switch {
	case err != nil:
		return nil, katakv.Errorf(katakv.CodeInvalid, "the key is not percent-encoded: %v", err)
	case len(named) > 1 || len(named) == 1 && key != "":
		return nil, katakv.Errorf(katakv.CodeInvalid,
			"more than one key: name it in the path, or once in the parameter %q", paramKey)
	case len(named) == 1:
		key = named[0]
	case key == "":
		return nil, katakv.Errorf(katakv.CodeInvalid,
			"the key is missing: name one, as in %s/user:1; the empty key is %s/?%s=", base, base, paramKey)
	}
	if len(key) > katakv.MaxKeyBytes {
		return nil, command.KeyTooLarge(len(key), katakv.MaxKeyBytes)
	}
	return []byte(key), nil
}
