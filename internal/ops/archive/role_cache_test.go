package archive

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

func TestRoleRenewal(t *testing.T) {
	var cache roleCache
	calls := 0
	for _, step := range []struct {
		name           string
		second         int64
		down, rejected bool
		want           string // number of the call that issued the credentials; empty: an error
	}{
		{"first use", 0, false, false, "1"},
		{"rejected right away", 1, false, true, "1"},
		{"cached", 1799, false, false, "1"},
		{"half of the lifetime", 1800, false, false, "2"},
		{"rejected later", 2000, false, true, "3"},
		{"outage", 4000, true, false, "3"},
		{"outage past the expiration", 5600, true, false, ""},
		{"too early to retry", 5601, false, false, ""},
		{"recovery", 5620, false, false, "6"},
	} {
		now := time.Unix(step.second, 0)
		got, err := cache.get(func(context.Context) (credentials.Value, error) {
			if calls++; step.down {
				return credentials.Value{}, errors.New("down")
			}
			return credentials.Value{AccessKeyID: strconv.Itoa(calls), SecretAccessKey: "s", Expiration: now.Add(time.Hour)}, nil
		}, now, step.rejected)
		if got.AccessKeyID != step.want || (err != nil) != (step.want == "") {
			t.Errorf("%s: got %q, %v, want %q", step.name, got.AccessKeyID, err, step.want)
		}
	}
}

// TestRoleNeedsConfiguration only asks which source would be used. It sends no request.
func TestRoleNeedsConfiguration(t *testing.T) {
	if configuredRole("") != nil {
		t.Error("an empty environment has a role")
	}
}

// TestRoleEndpoint only compares strings.
func TestRoleEndpoint(t *testing.T) {
	for region, want := range map[string]string{
		"": "https://sts.amazonaws.com", "auto": "https://sts.amazonaws.com",
		"eu-west-1": "https://sts.eu-west-1.amazonaws.com", "cn-north-1": "https://sts.cn-north-1.amazonaws.com.cn",
		"eusc-de-east-1": "https://sts.eusc-de-east-1.amazonaws.eu",
	} {
		env := map[string]string{"AWS_REGION": region}
		if got := stsEndpoint(func(name string) string { return env[name] }, ""); got != want {
			t.Errorf("region %q: got %s, want %s", region, got, want)
		}
		for _, l := range []Location{{Region: region}, {Endpoint: strings.Replace(want, "https://sts", "s3", 1)}} {
			if got := stsEndpoint(func(string) string { return "" }, namedRegion(l)); got != want {
				t.Errorf("archive %+v: got %s, want %s", l, got, want)
			}
		}
		if got := stsEndpoint(func(name string) string { return env[name] }, "us-west-2"); region != "" && got != want {
			t.Errorf("region %q, archive elsewhere: got %s, want %s", region, got, want)
		}
	}
}
