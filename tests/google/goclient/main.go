// Exercises Google's Go client: goclient URL SERVICE_ACCOUNT_FILE BUCKET.
package main

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"cloud.google.com/go/storage"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/iterator"
	"google.golang.org/api/option"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func check(holds bool, what string) {
	if !holds {
		log.Panic("failed: ", what)
	}
}

func hasStatus(err error, status int) bool {
	cause, found := errors.AsType[*googleapi.Error](err)
	return found && cause.Code == status
}

func write(ctx context.Context, object *storage.ObjectHandle, data []byte, chunk int) (*storage.ObjectAttrs, error) {
	writer := object.NewWriter(ctx)
	writer.ChunkSize = chunk
	writer.Metadata = map[string]string{"Owner": "go"}
	if _, err := writer.Write(data); err != nil {
		return nil, err
	}
	err := writer.Close()
	return writer.Attrs(), err
}

func read(reader *storage.Reader, err error) []byte {
	defer must(reader, err).Close()
	return must(io.ReadAll(reader))
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	endpoint := must(url.Parse(os.Args[1]))
	options := []option.ClientOption{
		option.WithEndpoint(os.Args[1] + "/storage/v1/"),
		option.WithAuthCredentialsFile(option.ServiceAccount, os.Args[2]),
	}
	bucket := must(storage.NewClient(ctx, options...)).Bucket(os.Args[3])
	must(0, bucket.Create(ctx, "shale", nil))

	data := make([]byte, 1<<20+17)
	must(rand.Read(data))
	sum := md5.Sum(data)
	for _, chunk := range []int{0, 256 << 10, 16 << 20} { // streamed, resumable, buffered
		object := bucket.Object(fmt.Sprintf("dir/a b+%d", chunk))
		attrs := must(write(ctx, object.If(storage.Conditions{DoesNotExist: true}), data, chunk))
		check(bytes.Equal(attrs.MD5, sum[:]) && attrs.Metadata["Owner"] == "go", "attributes of an upload")
		check(bytes.Equal(read(object.NewReader(ctx)), data), "read")
		check(bytes.Equal(read(object.Generation(attrs.Generation).NewRangeReader(ctx, 5, 10)), data[5:15]), "range")
		_, err := write(ctx, object.If(storage.Conditions{DoesNotExist: true}), data, chunk)
		check(hasStatus(err, 412), "a second exclusive write")
	}
	first, empty := bucket.Object("dir/a b+0"), bucket.Object("empty")
	must(write(ctx, empty, nil, 256<<10))
	check(len(read(empty.NewReader(ctx))) == 0, "empty object")
	viaJSON := must(storage.NewClient(ctx, append(options, storage.WithJSONReads())...)).Bucket(os.Args[3])
	check(bytes.Equal(read(viaJSON.Object("dir/a b+0").NewRangeReader(ctx, -3, -1)), data[len(data)-3:]), "JSON read")

	update := storage.ObjectAttrsToUpdate{ContentType: "text/plain"}
	check(must(first.If(storage.Conditions{MetagenerationMatch: 1}).Update(ctx, update)).Metageneration == 2, "update")
	_, err := first.If(storage.Conditions{MetagenerationMatch: 1}).NewReader(ctx)
	check(hasStatus(err, 412), "a stale metageneration")
	check(must(bucket.Object("copy").CopierFrom(first).Run(ctx)).ContentType == "text/plain", "copy")
	must(bucket.Object("both").ComposerFrom(first, empty, first).Run(ctx))
	check(bytes.Equal(read(bucket.Object("both").NewReader(ctx)), slices.Concat(data, data)), "compose")

	signed := must(bucket.SignedURL("dir/a b+0", &storage.SignedURLOptions{Scheme: storage.SigningSchemeV4, Method: "GET",
		Expires: time.Now().Add(time.Hour), Hostname: endpoint.Host, Insecure: endpoint.Scheme == "http"}))
	check(bytes.Equal(must(io.ReadAll(must(http.Get(signed)).Body)), data), "signed URL")

	count := 0
	objects := bucket.Objects(ctx, nil)
	objects.PageInfo().MaxSize = 2
	for attrs, err := objects.Next(); err != iterator.Done; attrs, err = objects.Next() {
		must(0, bucket.Object(must(attrs, err).Name).Delete(ctx))
		count++
	}
	check(count == 6, "listing")
	_, err = first.Attrs(ctx)
	check(errors.Is(err, storage.ErrObjectNotExist), "a deleted object")
	must(0, bucket.Delete(ctx))
}
