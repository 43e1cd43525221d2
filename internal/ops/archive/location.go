package archive

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// Location says where an archive is.
type Location struct {
	// Directory is the absolute path of a shared directory; empty for S3's protocol, which the other fields are for.
	Directory string

	Bucket string
	// Prefix begins the names of all objects. It is empty or ends with a slash.
	Prefix string
	// Endpoint is HOST or HOST:PORT of the server, Insecure whether it speaks HTTP without TLS.
	Endpoint string
	Insecure bool
	// ExplicitEndpoint is set if the URL names the endpoint.
	ExplicitEndpoint bool
	// Region is empty if the environment or the server is to say it.
	Region string
	// Style is how requests name the bucket: "path", "host", or "" to choose by the endpoint.
	Style string

	// Every is how often changes are stored. Object stores take money for each request.
	Every time.Duration
}

// Lag returns how far an archive at the location may be behind while all is well.
func (l *Location) Lag() time.Duration { return l.Every + usualDelay }

const (
	// usualDelay is how long a busy node may take to store a change, in addition to Every.
	usualDelay = 10 * time.Second
	// defaultEvery loses little, and gives objects of some size to busy shards.
	defaultEvery = time.Second
	// maxEvery bounds what is lost with the cluster.
	maxEvery = time.Minute
)

const defaultEndpoint = "s3.amazonaws.com"

var errSecretInURL = errors.New("the archive URL must not contain credentials, because it is not secret: " +
	"put them into each node's environment (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY) or AWS_SHARED_CREDENTIALS_FILE")

// ParseLocation reads where an archive is. A directory is an absolute path, or file:///PATH. S3's protocol is
// s3://BUCKET/PREFIX with these parameters, all of which may be left out:
//
//	endpoint  [http://]HOST[:PORT] of the server; Amazon's if left out
//	region    such as eu-west-1
//	style     path or host: whether the bucket stands in the path or in the name of the host
//	every     how often changes are stored, such as 10s; a second if left out
func ParseLocation(text string) (Location, error) {
	if filepath.IsAbs(text) {
		return directoryLocation(text)
	}
	u, err := url.Parse(text)
	switch { // no error repeats the text, which may hold a password
	case err != nil:
		return Location{}, errors.New("invalid archive URL: write s3://BUCKET/PREFIX, or the path of a directory")
	case u.User != nil:
		return Location{}, errSecretInURL
	case u.Scheme == "file" && u.Host == "" && u.RawQuery == "" && filepath.IsAbs(u.Path):
		return directoryLocation(u.Path)
	case u.Scheme != "s3" || u.Opaque != "" || u.Fragment != "":
		return Location{}, errors.New("invalid archive location: " +
			"write s3://BUCKET/PREFIX, or the absolute path of a directory that all nodes share")
	case u.Host == "":
		return Location{}, errors.New("the archive URL has no bucket: write s3://BUCKET/PREFIX")
	}
	l := Location{Bucket: u.Host, Endpoint: defaultEndpoint, Every: defaultEvery}
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		if err := checkName(prefix); err != nil {
			return Location{}, err
		}
		l.Prefix = prefix + "/"
	}
	return l, l.setParameters(u.RawQuery)
}

func directoryLocation(dir string) (Location, error) {
	if dir = path.Clean(dir); dir == "/" {
		return Location{}, errors.New("the archive cannot be the root directory: use a dedicated directory")
	}
	return Location{Directory: dir, Every: defaultEvery}, nil
}

// setParameters applies the query parameters of an s3:// archive URL: see [ParseLocation]. Of repeated ones, the last
// counts. An unknown parameter that looks like a credential gets its own error, because the URL is not kept secret.
func (l *Location) setParameters(query string) error {
	parameters, err := url.ParseQuery(query)
	if err != nil {
		return errors.New("invalid parameters in the archive URL: write ?NAME=VALUE&NAME=VALUE")
	}
	for name, values := range parameters {
		value := values[len(values)-1]
		switch name {
		case "endpoint":
			if err := l.setEndpoint(value); err != nil {
				return err
			}
		case "region":
			l.Region = value
		case "style":
			if value != "path" && value != "host" {
				return fmt.Errorf("invalid style=%s in the archive URL: write path or host", value)
			}
			l.Style = value
		case "every":
			if l.Every, err = time.ParseDuration(value); err != nil || l.Every < defaultEvery || l.Every > maxEvery {
				return fmt.Errorf("invalid every=%s in the archive URL: write 1s to %v", value, maxEvery)
			}
		default:
			if lower := strings.ToLower(name); strings.Contains(lower, "key") || strings.Contains(lower, "secret") {
				return errSecretInURL
			}
			return fmt.Errorf("unknown archive URL parameter %q: use endpoint, region, style or every", name)
		}
	}
	return nil
}

// setEndpoint sets the S3 server from the URL parameter endpoint, [http[s]://]HOST[:PORT]. TLS is the default. It
// rejects embedded credentials, because the archive URL is not kept secret.
func (l *Location) setEndpoint(text string) error {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err == nil && u.User != nil {
		return errSecretInURL
	}
	if err != nil || u.Host == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" ||
		u.Scheme != "http" && u.Scheme != "https" {
		return errors.New("invalid endpoint in the archive URL: write HOST, HOST:PORT or http://HOST:PORT")
	}
	l.Endpoint, l.Insecure, l.ExplicitEndpoint = u.Host, u.Scheme == "http", true
	return nil
}
