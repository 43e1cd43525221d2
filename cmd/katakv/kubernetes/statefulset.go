package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// hostVariable has the API server's host. The kubelet sets it in every container, even one without API credentials.
const hostVariable = "KUBERNETES_SERVICE_HOST"

// RunsInPod reports whether Kubernetes has started this process.
func RunsInPod() bool { return os.Getenv(hostVariable) != "" }

// StatefulSet identifies a StatefulSet in the pod's namespace.
type StatefulSet struct {
	Name string
	// Server is the API server's "host:port"; empty outside Kubernetes.
	Server string
	// AccountDir has the files token, ca.crt and namespace.
	AccountDir string
}

// InPod returns the StatefulSet of this name, with the address and credentials that the kubelet provides.
func InPod(name string) StatefulSet {
	s := StatefulSet{Name: name, AccountDir: "/var/run/secrets/kubernetes.io/serviceaccount"}
	if host := os.Getenv(hostVariable); host != "" {
		s.Server = net.JoinHostPort(host, os.Getenv("KUBERNETES_SERVICE_PORT"))
	}
	return s
}

// WantsPods queries the Kubernetes API, with the pod's service account, whether stopped pods will be replaced. A
// stopping node thus distinguishes an update, in which it must preserve quorums, from an uninstall. The result is false
// if the StatefulSet is scaled to zero, or if it, its namespace or the service account is deleted or being deleted.
func (s StatefulSet) WantsPods(ctx context.Context) (bool, error) {
	if s.Server == "" {
		return false, errors.New(hostVariable + " is not set")
	}
	var token, ca, namespace string
	for name, into := range map[string]*string{"token": &token, "ca.crt": &ca, "namespace": &namespace} {
		data, err := os.ReadFile(filepath.Join(s.AccountDir, name))
		if err != nil {
			return false, fmt.Errorf("read the service account: %w", err)
		}
		*into = strings.TrimSpace(string(data))
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	defer client.CloseIdleConnections()
	for _, path := range []string{
		"/apis/apps/v1/namespaces/" + namespace + "/statefulsets/" + s.Name,
		"/api/v1/namespaces/" + namespace, // its deletion removes the StatefulSet only after the pods have stopped
	} {
		if active, err := isActive(ctx, client, "https://"+s.Server+path, token); !active {
			return false, err
		}
	}
	return true, nil
}

// isActive fetches the Kubernetes object at url, and reports whether it exists, is not being deleted, and is not scaled
// to zero. If the API server rejects a token that has not expired, the service account must have been deleted, which
// also counts as inactive. Other failures are errors, because they do not prove an uninstall.
func isActive(ctx context.Context, client *http.Client, url, token string) (bool, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := client.Do(request)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	switch status := response.StatusCode; {
	case status == http.StatusNotFound:
		return false, nil
	case status == http.StatusUnauthorized && unexpired(token): // an uninstall deletes the service account
		return false, nil
	case status != http.StatusOK: // including 403: a rollback may delete the Role
		return false, fmt.Errorf("get %s: %s", url, response.Status)
	}
	var object struct {
		Metadata struct{ DeletionTimestamp string }
		Spec     struct{ Replicas *int }
	}
	if err := json.NewDecoder(response.Body).Decode(&object); err != nil {
		return false, fmt.Errorf("get %s: %w", url, err)
	}
	return object.Metadata.DeletionTimestamp == "" && (object.Spec.Replicas == nil || *object.Spec.Replicas > 0), nil
}

// unexpired reports whether a JWT expires in the future. The kubelet does not renew the token of a terminating pod.
func unexpired(token string) bool {
	_, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	text, err := base64.RawURLEncoding.DecodeString(payload)
	var claims struct{ Exp int64 }
	return err == nil && json.Unmarshal(text, &claims) == nil && time.Now().Unix() < claims.Exp
}
