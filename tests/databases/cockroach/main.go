// Command cockroach sends the kinds of requests that CockroachDB sends for BACKUP and RESTORE, with
// the SDK that CockroachDB uses. It panics at the first unexpected response.
//
// usage: cockroach URL
//
// URL has the form that docs/use/databases.md gives, and names an empty prefix. The command prints
// the region that it used, and leaves its objects for the caller to inspect.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/s3/manager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

const partSize = 5 << 20

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(holds bool, what ...any) {
	if !holds {
		panic(fmt.Sprintln(what...))
	}
}

func optional(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

type store struct {
	client         *s3.Client
	bucket, prefix string
	options        url.Values
}

func connect(location *url.URL) store {
	options := location.Query()
	config := aws.Config{
		Region:       options.Get("AWS_REGION"),
		BaseEndpoint: new(options.Get("AWS_ENDPOINT")),
		Credentials: credentials.NewStaticCredentialsProvider(
			options.Get("AWS_ACCESS_KEY_ID"), options.Get("AWS_SECRET_ACCESS_KEY"), ""),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenSupported,
	}
	style := func(o *s3.Options) { o.UsePathStyle = options.Get("AWS_USE_PATH_STYLE") == "true" }
	if config.Region == "" {
		config.Region = "us-east-1" // only a hint
		config.Region = must(manager.GetBucketRegion(ctx, s3.NewFromConfig(config, style), location.Host))
	}
	fmt.Println(config.Region)
	if role, id, _ := strings.Cut(options.Get("ASSUME_ROLE"), ";external_id="); role != "" {
		config.Credentials = aws.NewCredentialsCache(stscreds.NewAssumeRoleProvider(
			sts.NewFromConfig(config), role, func(o *stscreds.AssumeRoleOptions) { o.ExternalID = optional(id) }))
	}
	return store{s3.NewFromConfig(config, style), location.Host, location.Path[1:] + "/", options}
}

func (s store) key(name string) *string { return new(s.prefix + name) }

// A buffer cannot seek, so the uploader treats it as a stream of unknown length.
func (s store) write(name string, body []byte) {
	uploader := manager.NewUploader(s.client, func(u *manager.Uploader) { u.PartSize = partSize })
	must(uploader.Upload(ctx, &s3.PutObjectInput{
		Bucket:               &s.bucket,
		Key:                  s.key(name),
		Body:                 bytes.NewBuffer(body),
		ChecksumAlgorithm:    types.ChecksumAlgorithmSha256,
		ServerSideEncryption: types.ServerSideEncryption(s.options.Get("AWS_SERVER_ENC_MODE")),
		SSEKMSKeyId:          optional(s.options.Get("AWS_SERVER_KMS_ID")),
		StorageClass:         types.StorageClass(s.options.Get("S3_STORAGE_CLASS")),
	}))
}

// read returns the body and the Content-Range, from which CockroachDB takes the file's size.
func (s store) read(name, byteRange string) ([]byte, string) {
	input := s3.GetObjectInput{Bucket: &s.bucket, Key: s.key(name), Range: optional(byteRange)}
	response := must(s.client.GetObject(ctx, &input))
	defer response.Body.Close()
	return must(io.ReadAll(response.Body)), aws.ToString(response.ContentRange)
}

// Pages of two entries make the listing continue after keys and after common prefixes.
func (s store) checkListing(prefix, delimiter string, expected ...string) {
	var names []string
	pages := s3.NewListObjectsV2Paginator(s.client, &s3.ListObjectsV2Input{
		Bucket: &s.bucket, Prefix: s.key(prefix), Delimiter: optional(delimiter), MaxKeys: new(int32(2)),
	})
	for pages.HasMorePages() {
		page := must(pages.NextPage(ctx))
		for _, common := range page.CommonPrefixes {
			names = append(names, strings.TrimPrefix(*common.Prefix, s.prefix+prefix))
		}
		for _, object := range page.Contents {
			names = append(names, strings.TrimPrefix(*object.Key, s.prefix+prefix))
		}
	}
	slices.Sort(names)
	check(slices.Equal(names, expected), "listing with delimiter", delimiter, "returned", names)
}

func main() {
	s := connect(must(url.Parse(os.Args[1])))
	table := make([]byte, 2*partSize+12345)
	rand.New(rand.NewSource(1)).Read(table)
	size := len(table)

	for name, body := range map[string][]byte{
		"a/LOCK": nil, "a/MANIFEST": table[:900], "a/data/1.sst": table, "a/data/2.sst": table[:70000],
		"b/MANIFEST": table[:800], "b/data/3.sst": table[:partSize],
	} {
		s.write(name, body)
		stored, _ := s.read(name, "")
		check(bytes.Equal(stored, body), name, "differs")
		head := must(s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: s.key(name)}))
		check(*head.ContentLength == int64(len(body)), name, "has size", *head.ContentLength)
	}

	for _, start := range []int{0, partSize - 1, size - 1} {
		for _, end := range []string{"", fmt.Sprint(size + 1000)} {
			body, contentRange := s.read("a/data/1.sst", fmt.Sprintf("bytes=%d-%s", start, end))
			check(bytes.Equal(body, table[start:]), contentRange, "differs")
			check(contentRange == fmt.Sprintf("bytes %d-%d/%d", start, size-1, size), "range", contentRange)
		}
	}

	s.checkListing("", "data/", "a/LOCK", "a/MANIFEST", "a/data/", "b/MANIFEST", "b/data/")
	s.checkListing("", "d", "a/LOCK", "a/MANIFEST", "a/d", "b/MANIFEST", "b/d")

	must(s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.bucket, Key: s.key("a/LOCK")}))
	s.checkListing("a/", "", "MANIFEST", "data/1.sst", "data/2.sst")
	_, err := s.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &s.bucket, Key: s.key("a/LOCK")})
	check(errors.As(err, new(*types.NoSuchKey)), "reading a deleted file returned", err)
}
