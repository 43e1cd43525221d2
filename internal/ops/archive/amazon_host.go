package archive

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// globalRegion is the region behind Amazon's global endpoints. The S3 client uses its host for every unknown region.
const globalRegion = "us-east-1"

// amazonTransport sends requests to the Amazon host that a location asks for. The S3 client replaces most of Amazon's
// endpoints by a host from its own table of regions, and has no option against that. So this transport corrects the
// host, and signs the request again, because the signature covers the host.
type amazonTransport struct {
	next        http.RoundTripper
	location    Location
	credentials *credentials.Credentials
}

// needsAmazonTransport reports whether the S3 client would replace a location's endpoint. Directory buckets are left
// to the client: their hosts depend on their zones, and they are signed with session keys.
func needsAmazonTransport(l Location) bool {
	endpoint := url.URL{Host: l.Endpoint}
	isKept := s3utils.IsAmazonFIPSEndpoint(endpoint) || s3utils.IsAmazonPrivateLinkEndpoint(endpoint)
	return s3utils.IsAmazonEndpoint(endpoint) && !isKept && !s3utils.IsS3ExpressBucket(l.Bucket)
}

// signedRegion finds the region in the header Authorization. Only the client knows one that it has looked up.
var signedRegion = regexp.MustCompile(`/([^/]+)/s3/aws4_request,`)

// RoundTrip implements [http.RoundTripper].
func (t *amazonTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	match := signedRegion.FindStringSubmatch(request.Header.Get("Authorization"))
	isLookup := request.URL.Query().Has("location") // the client sends that to the endpoint itself
	if match == nil || isLookup {
		return t.next.RoundTrip(request)
	}
	region := match[1]
	// All hosts in the client's table begin with "s3.", and a bucket's name may precede that.
	bucket := request.URL.Host[:max(strings.LastIndex(request.URL.Host, "s3."), 0)]
	chosen := request.URL.Host[len(bucket):]
	host := bucket + amazonHost(t.location, region, chosen)
	if host == request.URL.Host {
		return t.next.RoundTrip(request)
	}
	keys, err := t.credentials.GetWithContext(&credentials.CredContext{Context: request.Context()})
	if err != nil {
		return nil, err
	}
	request = request.Clone(request.Context())
	request.URL.Host, request.Host = host, host
	request.Header.Del("X-Amz-Security-Token") // the credentials may have been renewed since the client has signed
	return t.next.RoundTrip(signer.SignV4(*request, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region))
}

// amazonHost returns the host for a location's bucket in a region. chosen is the host from the client's table.
func amazonHost(l Location, region, chosen string) string {
	endpoint := url.URL{Host: l.Endpoint}
	isGlobal := endpoint.Hostname() == defaultEndpoint || endpoint.Hostname() == "s3-external-1.amazonaws.com"
	usesEndpoint := l.ExplicitEndpoint && (!isGlobal || region == globalRegion)
	isUnknown := region != globalRegion && strings.Contains(chosen, "."+globalRegion+".")
	switch {
	case usesEndpoint:
		usualPort := ":443"
		if l.Insecure {
			usualPort = ":80"
		}
		host := strings.TrimSuffix(l.Endpoint, usualPort)
		named := endpointRegion(l.Endpoint)
		if named != "" { // the parameter region takes precedence, and no other region's host would accept it
			host = strings.Replace(host, named, region, 1)
		}
		return host
	case isUnknown && awsRegion.MatchString(region):
		return "s3." + region + "." + awsDomain(region)
	}
	return chosen
}

// awsDomain returns the domain of the services in an AWS region.
func awsDomain(region string) string {
	switch {
	case strings.HasPrefix(region, "cn-"):
		return "amazonaws.com.cn"
	case strings.HasPrefix(region, "eusc-"):
		return "amazonaws.eu"
	}
	return "amazonaws.com"
}
