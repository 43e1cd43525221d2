package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// roleTimeout bounds one renewal, for which all requests to the store wait.
	roleTimeout = 5 * time.Second
	// roleRetryInterval is the least time between two renewals, so that an outage or a bucket that denies access does
	// not flood the issuer. It exceeds roleTimeout, so that requests proceed while the issuer hangs.
	roleRetryInterval = 15 * time.Second
	// maxRoleResponseBytes bounds a response. Session tokens have a few kilobytes.
	maxRoleResponseBytes = 1 << 20
)

// roleSource obtains temporary credentials of an IAM role.
type roleSource func(context.Context) (credentials.Value, error)

// configuredRole returns the source that the environment configures, or nil. The instance metadata service has no
// default address: on a shared host, its role may belong to somebody else.
func configuredRole(archiveRegion string) roleSource {
	switch {
	case os.Getenv(tokenFileVariable) != "":
		return func(ctx context.Context) (credentials.Value, error) {
			return assumeRoleWithWebIdentity(ctx, stsEndpoint(os.Getenv, archiveRegion))
		}
	case os.Getenv(metadataVariable) != "" && !strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return fetchInstanceRole
	}
	return nil
}

// roleCache keeps temporary credentials, and renews them after half of their lifetime.
type roleCache struct {
	value            credentials.Value
	renewAt, retryAt time.Time
	failure          error // of the last renewal
}

// get returns an IAM role's temporary S3 credentials that are valid at now. It renews them when that is due, or if
// rejected says that the store has rejected them, but at most once per roleRetryInterval. While renewals fail, the old
// credentials are used until they expire.
func (c *roleCache) get(source roleSource, now time.Time, rejected bool) (credentials.Value, error) {
	if (rejected || !now.Before(c.renewAt)) && !now.Before(c.retryAt) {
		c.retryAt, c.failure = now.Add(roleRetryInterval), c.renew(source, now)
	}
	if c.failure != nil && !now.Before(c.value.Expiration) {
		return credentials.Value{}, &roleError{c.failure}
	}
	return c.value, nil
}

// renew fetches new temporary credentials and caches them. It schedules the next renewal at half of their lifetime,
// which leaves time for retries. After an error the cache is unchanged.
func (c *roleCache) renew(source roleSource, now time.Time) error {
	// Not the context of the request that happens to come first: the result is shared.
	ctx, cancel := context.WithTimeout(context.Background(), roleTimeout)
	defer cancel()
	value, err := source(ctx)
	switch {
	case err != nil:
		return err
	case value.AccessKeyID == "" || value.SecretAccessKey == "" || value.Expiration.IsZero():
		return errors.New("the response has no credentials")
	}
	value.SignerType = credentials.SignatureV4
	c.value, c.renewAt = value, now.Add(value.Expiration.Sub(now)/2)
	return nil
}

// roleError is a failure of the issuer of credentials, not of the object store.
type roleError struct{ cause error }

func (e *roleError) Error() string { return "get S3 credentials: " + e.cause.Error() }

// askIssuer sends an HTTP request to an issuer of S3 credentials (STS or the instance metadata service). It returns the
// response's body, also if the status is an error. It uses the transport directly so that no redirect is followed,
// which would pass the token on to another server.
func askIssuer(transport http.RoundTripper, request *http.Request) ([]byte, error) {
	request.Close = true // renewals are rare
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxRoleResponseBytes))
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d", response.StatusCode)
	}
	return body, err
}
