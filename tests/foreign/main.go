// Runs the client-side tests of versitygw against one server; run.sh starts both.
//
// usage: suite ENDPOINT WEBSITE_URL RESULTS [REGEX]
//
// WEBSITE_URL is the pattern that the server prints, such as http://BUCKET.sites.test:9002/.
//
// For each test whose name matches, writes to RESULTS a line "PASS NAME", or "FAIL NAME CAUSE" for
// each failed step. The suite's own output goes to stdout and stderr. The credentials are
// SHALE_ROOT_USER and SHALE_ROOT_PASSWORD.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"runtime"
	"sort"
	"strings"
	"sync"

	"github.com/versity/versitygw/tests/integration"
)

// Passes only while there are no buckets, and other tests leave some behind.
const first = "ListBuckets_empty_success"

// Most of a run is spent waiting for retention periods to end.
const concurrency = 4

// These test other services: IAM and STS.
var elsewhere = regexp.MustCompile("^(IAM|S3IAM)")

// These see the buckets of all other tests.
var alone = regexp.MustCompile("^ListBuckets_")

// The innermost function of the suite on the stack, which tells one panic from another.
func panicking() string {
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for {
		frame, more := frames.Next()
		if _, name, found := strings.Cut(frame.Function, "/tests/integration."); found {
			return name
		}
		if !more {
			return "an unknown function"
		}
	}
}

// Returns the failed steps of a test. instrument.py adds StepFailed to the suite.
func run(conf integration.S3Conf, test integration.IntTest) (failures []error) {
	var lock sync.Mutex
	conf.StepFailed = func(err error) {
		lock.Lock()
		defer lock.Unlock()
		failures = append(failures, err)
	}
	defer func() {
		if cause := recover(); cause != nil {
			conf.StepFailed(fmt.Errorf("panic in %s: %v", panicking(), cause))
		}
	}()
	if err := test(&conf); err != nil {
		conf.StepFailed(err)
	}
	return failures
}

func chosen(tests integration.IntTests, only *regexp.Regexp) []string {
	var names []string
	for name := range tests {
		if only.MatchString(name) && !elsewhere.MatchString(name) {
			names = append(names, name)
		}
	}
	sort.Slice(names, func(i, j int) bool {
		if (names[i] == first) != (names[j] == first) {
			return names[i] == first
		}
		return names[i] < names[j]
	})
	return names
}

// The host names of websites have no DNS records; the server is on loopback.
func dialLoopback(ctx context.Context, network, address string) (net.Conn, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort("127.0.0.1", port))
}

func main() {
	if len(os.Args) < 4 {
		log.Fatal("usage: suite ENDPOINT WEBSITE_URL RESULTS [REGEX]")
	}
	only := regexp.MustCompile("")
	if len(os.Args) > 4 {
		only = regexp.MustCompile(os.Args[4])
	}
	results, err := os.Create(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	website, err := url.Parse(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	conf := integration.NewS3Conf(integration.WithAccess(os.Getenv("SHALE_ROOT_USER")),
		integration.WithSecret(os.Getenv("SHALE_ROOT_PASSWORD")), integration.WithRegion("us-east-1"),
		integration.WithEndpoint(os.Args[1]), integration.WithTLSStatus(true),
		integration.WithVersioningEnabled(), integration.WithWebsiteScheme(website.Scheme),
		integration.WithWebsiteDomain(strings.TrimPrefix(website.Hostname(), "BUCKET.")),
		integration.WithWebsitePort(website.Port()))
	conf.Config().HTTPClient.(*http.Client).Transport.(*http.Transport).DialContext = dialLoopback
	tests := integration.GetIntTests()
	names := chosen(tests, only)
	failures := make([][]error, len(names))
	for i, name := range names {
		if alone.MatchString(name) {
			failures[i] = run(*conf, tests[name])
		}
	}
	var running sync.WaitGroup
	slots := make(chan struct{}, concurrency)
	for i, name := range names {
		if !alone.MatchString(name) {
			slots <- struct{}{}
			running.Go(func() {
				failures[i] = run(*conf, tests[name])
				<-slots
			})
		}
	}
	running.Wait()
	for i, name := range names {
		for _, failure := range failures[i] {
			fmt.Fprintf(results, "FAIL %s %s\n", name, strings.Join(strings.Fields(failure.Error()), " "))
		}
		if failures[i] == nil {
			fmt.Fprintf(results, "PASS %s\n", name)
		}
	}
	if err := results.Close(); err != nil {
		log.Fatal(err)
	}
}
