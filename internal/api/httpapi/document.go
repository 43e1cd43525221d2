package httpapi

import (
	"mime"
	"net/http"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

const (
	// DocumentsPath is the path below which keys are JSON documents.
	DocumentsPath = "/v1/json"
	// paramPath selects a part of a document, as in the JSON commands.
	paramPath = "path"
)

var documentMethods = []keyMethod{
	{http.MethodGet, atPath((*exchange).getDocument), []string{paramPath}},
	{http.MethodHead, atPath((*exchange).getDocument), []string{paramPath}},
	{http.MethodPut, atPath((*exchange).writeDocument), []string{paramPath, paramTTL, paramExpires}},
	{http.MethodPatch, atPath((*exchange).writeDocument), []string{paramPath, paramTTL, paramExpires}},
	{http.MethodDelete, atPath((*exchange).deleteDocument), []string{paramPath}},
}

// atPath adapts a handler for JSON documents: it passes the JSON path from the parameter "path", or the root if there
// is none. An empty path is rejected: it may come from an unset shell variable, and a DELETE would then remove the
// whole document.
func atPath(serve func(x *exchange, key []byte, path string) *Problem) func(*exchange, []byte) *Problem {
	return func(x *exchange, key []byte) *Problem {
		switch paths := x.r.URL.Query()[paramPath]; {
		case len(paths) == 0:
			return serve(x, key, kata.RootPath)
		case len(paths) == 1 && paths[0] != "":
			return serve(x, key, paths[0])
		}
		return problemOf(katakv.Errorf(katakv.CodeInvalid,
			"%s is empty or repeated: send one path such as $.name, or omit it for the whole document", paramPath))
	}
}

func (x *exchange) getDocument(key []byte, path string) *Problem {
	return x.sendRecord(kata.GetDocument(key, path), "application/json")
}

// writeDocument answers PUT, which replaces the value at a path of a JSON document, and PATCH, which applies a merge
// patch to it.
func (x *exchange) writeDocument(key []byte, path string) *Problem {
	if kind, _, _ := mime.ParseMediaType(x.r.Header.Get("Content-Type")); kind == "application/json-patch+json" {
		// As a merge patch, its array of operations would replace the document.
		return problemOf(katakv.Errorf(katakv.CodeUnsupported,
			"JSON Patch is not supported: send a merge patch (application/merge-patch+json)"))
	}
	whole, merges := path == kata.RootPath || path == "$", x.r.Method == http.MethodPatch
	return x.storeBody(x.readValue, func(body []byte, c kata.Condition, e kata.Expiry) command.Operation {
		if e == (kata.Expiry{}) { // only a replacement removes the TTL
			e.Keep = merges || !whole
		}
		if c.Always() && !whole { // an absent key then gets 404, instead of the command's error
			c.Present = true
		}
		if merges {
			return kata.MergeDocument(key, path, body, c, e)
		}
		return kata.SetDocument(key, path, body, c, e)
	})
}

func (x *exchange) deleteDocument(key []byte, path string) *Problem {
	return x.remove(func(c kata.Condition) command.Operation { return kata.DeleteDocument(key, path, c) })
}
