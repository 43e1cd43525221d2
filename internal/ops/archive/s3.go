package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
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

// ErrUnsorted says that a server's listings are not in ascending order of names.
var ErrUnsorted = errors.New("the store does not list objects in sorted order, so the archive could not be restored: " +
	"use a general purpose bucket, not a directory bucket")

// s3 is a [Store] behind S3's protocol.
type s3 struct {
	client      minio.Core
	credentials *credentials.Credentials
	endpoint    string
	bucket      string
	prefix      string
	// signsAgain is set if requests pass an [amazonTransport].
	signsAgain bool
}

func newS3(l Location) (*s3, error) {
	transport, err := minio.DefaultTransport(!l.Insecure)
	if err != nil {
		return nil, fmt.Errorf("create the S3 client for %s: %w", l.Endpoint, err)
	}
	return newS3Over(l, &completeTransport{next: transport, stallTimeout: s3StallTimeout})
}

// newS3Over returns the S3 store at a location, whose client sends its requests through transport. It does not contact
// the server.
func newS3Over(l Location, transport *completeTransport) (*s3, error) {
	provider := &nodeCredentials{region: namedRegion(l)}
	s := &s3{credentials: credentials.New(provider), endpoint: l.Endpoint, bucket: l.Bucket, prefix: l.Prefix}
	var first http.RoundTripper = transport
	s.signsAgain = needsAmazonTransport(l)
	if s.signsAgain {
		first = &amazonTransport{next: transport, location: l, credentials: s.credentials}
	}
	styles := map[string]minio.BucketLookupType{
		"path": minio.BucketLookupPath, "host": minio.BucketLookupDNS, "": minio.BucketLookupAuto,
	}
	client, err := minio.New(l.Endpoint, &minio.Options{
		Creds: s.credentials, Secure: !l.Insecure, Transport: first, Region: signingRegion(l),
		BucketLookup: styles[l.Style], MaxRetries: s3Attempts,
	})
	if err != nil {
		return nil, fmt.Errorf("the archive at %s: %w", l.Endpoint, err)
	}
	// Without an endpoint, the dual-stack hosts let nodes that have only IPv6 reach the bucket.
	client.SetS3EnableDualstack(!l.ExplicitEndpoint || strings.Contains(l.Endpoint, "dualstack."))
	client.SetAppInfo("katakv", "archive")
	s.client = minio.Core{Client: client}
	return s, nil
}

// awsRegion matches the names of AWS regions, and not other parts of host names, such as "accelerate".
var awsRegion = regexp.MustCompile(`^[a-z]+(-[a-z]+)+-[0-9]+$`)

// namedRegion returns the region in a location's parameters or host name, or "".
func namedRegion(l Location) string {
	return cmp.Or(l.Region, endpointRegion(l.Endpoint))
}

// endpointRegion returns the region in the name of an Amazon S3 endpoint, or "".
func endpointRegion(endpoint string) string {
	host := strings.Replace(endpoint, ".amazonaws.eu", ".amazonaws.com", 1) // the S3 client does not know that domain
	return awsRegion.FindString(s3utils.GetRegionFromURL(url.URL{Host: host}))
}

// signingRegion returns the region for which S3 requests are signed: that of the location, or else of the environment.
// Without either, it returns "" for AWS's default endpoint, which makes the client look up the bucket's region, and
// customRegion for other servers.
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
		// Without TLS the client would sign each chunk of the body, with a chain that begins at its own signature.
		DisableContentSha256: s.signsAgain,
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

// List implements [Store] with paginated requests of up to a thousand objects each. It fails if the server's listing is
// not sorted, because callers rely on the order.
func (s *s3) List(
	ctx context.Context, prefix, after string, visit func(name string, size int64) bool,
) error {
	options := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true, FetchOwner: new(bool)}
	if after != "" {
		options.StartAfter = s.prefix + after
	}
	// s.do may retry after an error, which would visit objects twice. So once visit was called, errors bypass s.do
	// through failed.
	begun := false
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
				continue // some servers ignore StartAfter
			}
			if object.Key <= last {
				failed = fmt.Errorf("%w (it returned %q after %q)", ErrUnsorted, object.Key, last)
				return nil
			}
			begun, last = true, object.Key
			if !visit(object.Key[len(s.prefix):], object.Size) {
				return nil
			}
		}
		failed = ctx.Err() // on cancellation, the iterator ends as if the listing were complete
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

// do runs the S3 request f with the retries that the S3 client lacks. It repeats f if the lookup of the bucket's region
// has failed in transit. If the server rejects the credentials, which may have expired, it reloads them and repeats f
// once. The error is reworded for the operator.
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
