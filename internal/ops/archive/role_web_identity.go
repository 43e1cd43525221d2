package archive

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const tokenFileVariable = "AWS_WEB_IDENTITY_TOKEN_FILE"

// assumeRoleWithWebIdentity exchanges an OIDC token for credentials at STS. It reads the token each time, because the
// kubelet rotates it.
func assumeRoleWithWebIdentity(ctx context.Context, endpoint string) (none credentials.Value, err error) {
	role := os.Getenv("AWS_ROLE_ARN")
	if role == "" {
		return none, fmt.Errorf("%s is set, but AWS_ROLE_ARN is not", tokenFileVariable)
	}
	token, err := os.ReadFile(os.Getenv(tokenFileVariable))
	if err != nil {
		return none, fmt.Errorf("%s: %w", tokenFileVariable, err)
	}
	form := url.Values{
		"Action": {"AssumeRoleWithWebIdentity"}, "Version": {credentials.STSVersion}, "RoleArn": {role},
		"RoleSessionName":  {cmp.Or(os.Getenv("AWS_ROLE_SESSION_NAME"), "katakv")},
		"WebIdentityToken": {strings.TrimSpace(string(token))},
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(form.Encode()))
	if err != nil {
		return none, fmt.Errorf("STS endpoint: %w", err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	body, err := askIssuer(http.DefaultTransport, request)

	var response credentials.AssumeRoleWithWebIdentityResponse
	var refusal struct {
		Error struct{ Code, Message string }
	}
	if err == nil {
		err = xml.Unmarshal(body, &response)
	} else if xml.Unmarshal(body, &refusal) == nil && refusal.Error.Code != "" {
		err = fmt.Errorf("%w: %.*s", err, maxComplaintRunes, refusal.Error.Code+": "+refusal.Error.Message)
	}
	if err != nil {
		return none, fmt.Errorf("assume role %s at %s: %w", role, endpoint, err)
	}
	c := response.Result.Credentials
	return credentials.Value{
		AccessKeyID: c.AccessKey, SecretAccessKey: c.SecretKey, SessionToken: c.SessionToken, Expiration: c.Expiration,
	}, nil
}

// stsEndpoint returns the URL of the Security Token Service in the node's region, or else in the archive's.
func stsEndpoint(getenv func(string) string, archiveRegion string) string {
	if custom := getenv("AWS_ENDPOINT_URL_STS"); custom != "" {
		return custom
	}
	region := cmp.Or(getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION"), archiveRegion)
	if !awsRegion.MatchString(region) {
		return "https://sts.amazonaws.com"
	}
	return "https://sts." + region + "." + awsDomain(region)
}
