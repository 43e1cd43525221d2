package archive_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
)

// TestMain removes the machine's AWS configuration, so that no test can reach a real issuer of credentials.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			_ = os.Unsetenv(name)
		}
	}
	os.Exit(m.Run())
}

// issuer is a mock of STS and of the instance metadata service. They issue the keys "web" and "instance".
func issuer(w http.ResponseWriter, r *http.Request) {
	const roles = "GET /latest/meta-data/iam/security-credentials/"
	route, session := r.Method+" "+r.URL.Path, r.Header.Get("X-aws-ec2-metadata-token") == "imds"
	switch {
	case route == "POST /" && r.PostFormValue("Action") == "AssumeRoleWithWebIdentity" && r.PostFormValue("RoleArn") == "arn:role" &&
		r.PostFormValue("WebIdentityToken") == "oidc-token" && r.PostFormValue("RoleSessionName") != "":
		_, _ = io.WriteString(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
			<SessionToken>session</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials>
			</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
	case route == "PUT /latest/api/token" && r.Header.Get("X-aws-ec2-metadata-token-ttl-seconds") != "":
		_, _ = io.WriteString(w, "imds")
	case route == roles && session:
		_, _ = io.WriteString(w, "nodes\n")
	case route == roles+"nodes" && session:
		_, _ = io.WriteString(w, `{"Code": "Success", "AccessKeyId": "instance", "SecretAccessKey": "s", "Token": "session",
			"Expiration": "2100-01-01T00:00:00Z"}`)
	case r.URL.Path == "/redirect":
		http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
	case strings.HasPrefix(r.URL.Path, "/page"):
		_, _ = io.WriteString(w, "<html></html>")
	default:
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>timeout</Message></Error></ErrorResponse>", http.StatusForbidden)
	}
}

func TestRoles(t *testing.T) {
	mock := httptest.NewServer(http.HandlerFunc(issuer))
	defer mock.Close()
	tokenFile := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(tokenFile, []byte("oidc-token\n"), 0o600))
	const web, sts, metadata = "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ENDPOINT_URL_STS", "AWS_EC2_METADATA_SERVICE_ENDPOINT"
	type env = map[string]string
	for _, c := range []struct {
		name         string
		env          env
		key, problem string
	}{
		{"web identity comes before the instance", env{web: tokenFile}, "web", ""},
		{"instance role", nil, "instance", ""},
		{"static keys come first", env{web: tokenFile, "AWS_ACCESS_KEY_ID": "me", "AWS_SECRET_ACCESS_KEY": "s", "AWS_SESSION_TOKEN": "session"}, "me", ""},
		{"a denied role does not fall back", env{web: tokenFile, "AWS_ROLE_ARN": "other"}, "instance", "status 403: AccessDenied"},
		{"no role", env{web: tokenFile, "AWS_ROLE_ARN": ""}, "web", "AWS_ROLE_ARN is not"},
		{"no token", env{web: tokenFile + "-missing"}, "web", "no such file"},
		{"redirect", env{web: tokenFile, sts: mock.URL + "/redirect"}, "web", "status 307"},
		{"not STS", env{web: tokenFile, sts: mock.URL + "/page"}, "web", "assume role"},
		{"not a metadata service", env{metadata: mock.URL + "/page"}, "instance", "has no credentials"},
		{"no scheme", env{metadata: mock.Listener.Addr().String()}, "instance", "is not a URL"},
		{"metadata disabled", env{"AWS_EC2_METADATA_DISABLED": "true"}, "instance", "no S3 credentials"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, variables := range []env{{"HOME": t.TempDir(), sts: mock.URL, metadata: mock.URL, "AWS_ROLE_ARN": "arn:role"}, c.env} {
				for name, value := range variables {
					t.Setenv(name, value)
				}
			}
			b := &bucket{Memory: archivetest.New()}
			b.key.Store(&c.key)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if got := r.Header.Get("X-Amz-Security-Token"); got != "session" {
					t.Errorf("got session token %q", got)
				}
				b.ServeHTTP(w, r)
			}))
			defer server.Close()
			store, err := archive.OpenStore("s3://bucket?style=path&endpoint=" + server.URL)
			must(t, err)
			err = store.Put(t.Context(), "a", nil)
			text := fmt.Sprint(err)
			if (err == nil) != (c.problem == "") || !strings.Contains(text, c.problem) {
				t.Errorf("got %v, want %q", err, c.problem)
			}
			if strings.Contains(text, "oidc-token") || strings.Contains(text, server.Listener.Addr().String()) {
				t.Errorf("the error shows the token or blames the object store: %v", err)
			}
		})
	}
}
