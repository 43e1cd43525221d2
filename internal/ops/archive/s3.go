package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const (
	// s3Attempts is how often the client sends a request that fails transiently: the server is busy, or the transfer is
	// truncated or stalls. The pauses add up to less than 4 s, so that `katakv set archive` still reports the cause.
	s3Attempts = 5
	// s3StallTimeout is how long a request may go without sending or receiving a byte. Slow transfers have no limit
	// but the caller's context.
	s3StallTimeout = 30 * time.Second

	// customRegion is the region for servers other than Amazon's, which mostly have this one or accept any.
	customRegion = "us-east-1"
)

// s3 is a [Store] behind S3's protocol.
type s3 struct {
	client      minio.Core
	credentials *credentials.Credentials
	endpoint    string
	bucket      string
	prefix      string
}

func newS3(l Location) (*s3, error) {
	transport, err := minio.DefaultTransport(!l.Insecure)
	if err != nil {
		return nil, fmt.Errorf("create the S3 client for %s: %w", l.Endpoint, err)
	}
	return newS3Over(l, &completeTransport{next: transport, stallTimeout: s3StallTimeout})
}

func newS3Over(l Location, transport *completeTransport) (*s3, error) {
	provider := &nodeCredentials{region: namedRegion(l)}
	s := &s3{credentials: credentials.New(provider), endpoint: l.Endpoint, bucket: l.Bucket, prefix: l.Prefix}
	styles := map[string]minio.BucketLookupType{
		"path": minio.BucketLookupPath, "host": minio.BucketLookupDNS, "": minio.BucketLookupAuto,
	}
	client, err := minio.New(l.Endpoint, &minio.Options{
		Creds: s.credentials, Secure: !l.Insecure, Transport: transport, Region: signingRegion(l),
		BucketLookup: styles[l.Style], MaxRetries: s3Attempts,
	})
	if err != nil {
		return nil, fmt.Errorf("the archive at %s: %w", l.Endpoint, err)
	}
	client.SetAppInfo("katakv", "archive")
	s.client = minio.Core{Client: client}
	return s, nil
}

// awsRegion matches the names of AWS regions, and not other parts of host names, such as "accelerate".
var awsRegion = regexp.MustCompile(`^[a-z]+(-[a-z]+)+-[0-9]+$`)

// namedRegion returns the region in a location's parameters or host name, or "".
func namedRegion(l Location) string {
	return cmp.Or(l.Region, awsRegion.FindString(s3utils.GetRegionFromURL(url.URL{Host: l.Endpoint})))
}

// signingRegion returns the region of a location, or "" if AWS is to be asked for the bucket's region.
func signingRegion(l Location) string {
	endpoint := url.URL{Host: l.Endpoint}
	region := cmp.Or(namedRegion(l), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	if region == "" && endpoint.Hostname() != defaultEndpoint {
		return customRegion
	}
	return region
}

// Put stores an object by one request. The server checks its MD5 sum.
func (s *s3) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	options := minio.PutObjectOptions{
		ContentType: "application/octet-stream", DisableMultipart: true, SendContentMd5: true,
	}
	return s.do(func() error {
		stored, err := s.client.Client.PutObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(data), int64(len(data)),
			options)
		if err == nil && stored.ETag == "" { // a proxy may answer anything with a page of its own
			err = fmt.Errorf("%s returned no ETag for an upload: check that the endpoint is S3-compatible",
				s.endpoint)
		}
		return err
	})
}

// Get reads an object.
func (s *s3) Get(ctx context.Context, name string) (data []byte, err error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	err = s.do(func() error {
		body, info, _, err := s.client.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer func() { _ = body.Close() }() // nothing was written
		data = make([]byte, info.Size)      // completeTransport has bounded and set the size
		_, err = io.ReadFull(body, data)
		return err
	})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil, fmt.Errorf("%s: %w", name, ErrNoObject)
	}
	return data, err
}

// List lists objects, up to a thousand by each request.
func (s *s3) List(
	ctx context.Context, prefix, after string, visit func(name string, size int64) bool,
) error {
	options := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true, FetchOwner: new(bool)}
	if after != "" {
		options.StartAfter = s.prefix + after
	}
	begun := false // once visit was called, the listing cannot begin anew
	var failed error
	err := s.do(func() error {
		last := options.StartAfter
		for object := range s.client.ListObjectsIter(ctx, s.bucket, options) {
			if object.Err != nil {
				if begun {
					failed = object.Err
					return nil
				}
				return object.Err
			}
			if object.Key <= options.StartAfter {
				continue // some servers do not know where to start
			}
			if object.Key <= last {
				failed = fmt.Errorf("the listing is not sorted: the server returned %q after %q", object.Key, last)
				return nil
			}
			begun, last = true, object.Key
			if !visit(object.Key[len(s.prefix):], object.Size) {
				return nil
			}
		}
		failed = ctx.Err() // the client then ends as if there were no more
		return nil
	})
	return errors.Join(err, s.explain(failed))
}

// Delete deletes an object.
func (s *s3) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	err := s.do(func() error {
		return s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{})
	})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey { // from Google Cloud Storage; AWS reports success
		return nil
	}
	return err
}

// do calls f, and once more with credentials that are read again if the server refuses these: they may have expired.
func (s *s3) do(f func() error) error {
	err := f()
	for attempt := 1; attempt < s3Attempts && isRegionLookup(err); attempt++ {
		err = f()
	}
	switch minio.ToErrorResponse(err).Code {
	case "ExpiredToken", "ExpiredTokenException", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId",
		"SignatureDoesNotMatch", minio.AccessDenied:
		s.credentials.Expire()
		err = f()
	}
	return s.explain(err)
}

// isRegionLookup reports whether the request for the bucket's region has failed in transit. The client retries all
// requests but that one.
func isRegionLookup(err error) bool {
	request, ok := errors.AsType[*url.Error](err)
	return ok && strings.HasSuffix(request.URL, "?location=")
}
