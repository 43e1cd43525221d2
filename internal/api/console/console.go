package console

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"path"

	"github.com/katakv/katakv/internal/base/invariant"
)

// Page is the name of the start page's file.
const Page = "index.html"

//go:embed web
var web embed.FS

// File is one file of the console.
type File struct {
	Name string
	Type string // its media type
	Tag  string // an ETag with its quotes; it changes with the contents
	Data []byte // read-only
}

// mediaTypes has the media types of the files by extension. The table of the operating system may have others, with
// which browsers refuse modules.
var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// Files returns the embedded files of the web console, sorted by name, with the media types and ETags to serve them
// with. It panics on an unknown file extension.
func Files() []File {
	const dir = "web"
	entries, err := web.ReadDir(dir)
	invariant.Check(err == nil, "console: list the embedded files: %v", err)
	files := make([]File, len(entries))
	for i, entry := range entries {
		name := entry.Name()
		data, err := web.ReadFile(path.Join(dir, name))
		kind := mediaTypes[path.Ext(name)]
		invariant.Check(err == nil && kind != "", "console: read %s of type %q: %v", name, kind, err)
		sum := sha256.Sum256(data)
		files[i] = File{Name: name, Type: kind, Tag: `"` + hex.EncodeToString(sum[:8]) + `"`, Data: data}
	}
	return files
}
