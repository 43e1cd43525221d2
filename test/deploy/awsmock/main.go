// Command awsmock runs in a pod, and serves STS under /sts and the S3 bucket "bucket" on port 9000. S3 accepts only
// the credentials that STS issues for the role "role" and a service account token.
package main

import (
	"io"
	"log"
	"net/http"
	"strings"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

const credentials = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
<Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`

func main() {
	backend := s3mem.New()
	if err := backend.CreateBucket("bucket"); err != nil {
		log.Fatal(err)
	}
	store := gofakes3.New(backend).Server()
	log.Fatal(http.ListenAndServe(":9000", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/sts" && mayAssumeRole(r):
			_, _ = io.WriteString(w, credentials)
		case strings.Contains(r.Header.Get("Authorization"), "Credential=web/"):
			store.ServeHTTP(w, r)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	})))
}

func mayAssumeRole(r *http.Request) bool {
	isJWT := strings.Count(r.PostFormValue("WebIdentityToken"), ".") == 2
	return isJWT && r.PostFormValue("RoleArn") == "role"
}
