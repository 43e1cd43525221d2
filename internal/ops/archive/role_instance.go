package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const metadataVariable = "AWS_EC2_METADATA_SERVICE_ENDPOINT"

// fetchInstanceRole reads the S3 credentials of the machine's IAM role by IMDSv2, in three requests: a session token
// that lasts 60 s, the role's name, and its credentials. The S3 client's own provider is not used, because it falls
// back to IMDSv1 and to built-in addresses.
func fetchInstanceRole(ctx context.Context) (none credentials.Value, err error) {
	const rolesPath = credentials.DefaultIAMSecurityCredsPath
	token, err := askMetadata(ctx, http.MethodPut, credentials.TokenPath, credentials.TokenRequestTTLHeader, "60")
	if err != nil {
		return none, err
	}
	role, err := askMetadata(ctx, http.MethodGet, rolesPath, credentials.TokenRequestHeader, token)
	if err != nil {
		return none, err
	}
	path := rolesPath + (&url.URL{Path: role}).EscapedPath()
	document, err := askMetadata(ctx, http.MethodGet, path, credentials.TokenRequestHeader, token)
	if err != nil {
		return none, err
	}
	var c struct {
		Code, AccessKeyID, SecretAccessKey, Token string
		Expiration                                time.Time
	}
	if json.Unmarshal([]byte(document), &c) != nil || c.Code != "Success" {
		return none, fmt.Errorf("the instance role has no credentials (code %.*q)", maxComplaintRunes, c.Code)
	}
	return credentials.Value{
		AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey, SessionToken: c.Token, Expiration: c.Expiration,
	}, nil
}

// askMetadata sends a request with one header to the configured metadata service.
func askMetadata(ctx context.Context, method, path, header, value string) (string, error) {
	address := strings.TrimSuffix(os.Getenv(metadataVariable), "/") + path
	request, err := http.NewRequestWithContext(ctx, method, address, http.NoBody)
	if err != nil || request.URL.Host == "" {
		return "", fmt.Errorf("%s is not a URL: write http://HOST", metadataVariable)
	}
	request.Header.Set(header, value)
	body, err := askIssuer(&http.Transport{}, request) // no proxy: it would answer for its own machine
	if err != nil {
		return "", fmt.Errorf("instance role: %s %.*s: %w", method, maxComplaintRunes, address, err)
	}
	return strings.TrimSpace(string(body)), nil
}
