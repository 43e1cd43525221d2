package archive

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"syscall"

	"github.com/minio/minio-go/v7"
)

// objectError is the failure of a store with one object or folder.
type objectError struct {
	doing string // such as "read NAME from the archive"
	err   error
}

func (e *objectError) Error() string { return e.doing + ": " + e.err.Error() }

func (e *objectError) Unwrap() error { return e.err }

// Cause returns what is wrong with the store, without the object at which it was noticed.
func Cause(err error) string {
	if object, ok := errors.AsType[*objectError](err); ok {
		err = object.err
	}
	return err.Error()
}

// explain rewrites an error of the S3 client for the operator: it says what is wrong at which server or bucket, and
// mostly still wraps the cause. NoSuchKey is returned unchanged, because callers test for its code.
func (s *s3) explain(err error) error {
	if role, ok := errors.AsType[*roleError](err); ok {
		return role
	}
	code := minio.ToErrorResponse(err).Code
	switch {
	case err == nil || code == minio.NoSuchKey:
		return err
	case code == minio.NoSuchBucket:
		return fmt.Errorf("%s has no bucket %q: %w", s.endpoint, s.bucket, err)
	case code != "":
		return fmt.Errorf("%s rejected the request for bucket %q: %w (%s)", s.endpoint, s.bucket, err, code)
	}
	if request, ok := errors.AsType[*url.Error](err); ok { // it would name the object and the parameters
		err = request.Err
	}
	var timed interface{ Timeout() bool }
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("no server listens at %s: %w", s.endpoint, err)
	case errors.Is(err, errStalled), errors.As(err, &timed) && timed.Timeout():
		return fmt.Errorf("%s does not answer: %w", s.endpoint, err)
	case errors.Is(err, http.ErrSchemeMismatch):
		return fmt.Errorf("%s does not use TLS: for plain HTTP, write endpoint=http://%[1]s", s.endpoint)
	case errors.Is(err, errHungUp):
		return fmt.Errorf("%s: %w", s.endpoint, err)
	}
	return err
}
