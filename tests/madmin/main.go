// Creates, reads, changes and destroys resources through MinIO's libraries, as a declarative client
// does, and prints the result of each step as JSON. tests/e2e/minio/test_madmin.py compares two servers.
//
// Usage: EXPIRY=RFC3339_TIME madmin ADDRESS TARGET_ADDRESS ROOT_USER ROOT_PASSWORD
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/minio/madmin-go/v3"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/replication"
)

const secret = "a-secret_of=the-test"

var (
	ctx     = context.Background()
	results = map[string]any{}
	blank   = []byte(`{"Version": "", "Statement": null}`)
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// show returns a function that records the results of a call under the name of a step.
func show(step string) func(any, error) {
	return func(value any, err error) {
		if _, exists := results[step]; exists {
			panic("repeated step " + step)
		}
		if err != nil {
			code := madmin.ToErrorResponse(err).Code + minio.ToErrorResponse(err).Code
			value = map[string]string{"error": code, "message": err.Error()}
		}
		results[step] = json.RawMessage(must(json.Marshal(value)))
	}
}

func do(step string, err error) { show(step)("done", err) }

func policy(actions ...string) []byte {
	return fmt.Appendf(nil, `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": %s,
		"Resource": ["arn:aws:s3:::data", "arn:aws:s3:::data/*"]}]}`, must(json.Marshal(actions)))
}

type server struct {
	*madmin.AdminClient
	s3      *minio.Client
	address string
}

func connect(address, user, password string) server {
	options := minio.Options{Creds: credentials.NewStaticV4(user, password, ""), Region: "us-east-1"}
	return server{must(madmin.New(address, user, password, false)), must(minio.New(address, &options)), address}
}

func (s server) canWrite(user, password string) (bool, error) {
	client := connect(s.address, user, password).s3
	_, err := client.PutObject(ctx, "data", "in/a", strings.NewReader("a"), 1, minio.PutObjectOptions{})
	if minio.ToErrorResponse(err).StatusCode == 403 {
		return false, nil
	}
	return true, err
}

func (s server) members(remove bool, names ...string) error {
	return s.UpdateGroupMembers(ctx, madmin.GroupAddRemove{Group: "team", Members: names, IsRemove: remove})
}

func (s server) readIdentities(when string) {
	show(when + ": user")(s.GetUserInfo(ctx, "app"))
	show(when + ": users")(s.ListUsers(ctx))
	show(when + ": group")(s.GetGroupDescription(ctx, "team"))
	show(when + ": groups")(s.ListGroups(ctx))
	show(when + ": policy")(s.InfoCannedPolicyV2(ctx, "write"))
	query := madmin.PolicyEntitiesQuery{Groups: []string{"team"}, Policy: []string{"write"}}
	show(when + ": entities")(s.GetPolicyEntities(ctx, query))
	show(when + ": user writes")(s.canWrite("app", secret))
}

func (s server) identities() {
	ofUser := madmin.PolicyAssociationReq{Policies: []string{"write"}, User: "app"}
	do("add user", s.AddUser(ctx, "app", secret))
	do("add policy", s.AddCannedPolicy(ctx, "write", policy("s3:PutObject")))
	do("add group", s.members(false))
	do("enable group", s.SetGroupStatus(ctx, "team", madmin.GroupEnabled))
	s.readIdentities("created")

	do("join", s.members(false, "app"))
	do("join again", s.members(false, "app"))
	show("attach")(s.AttachPolicy(ctx, ofUser))
	do("set policies", s.SetPolicy(ctx, "write,readonly", "team", true))
	s.readIdentities("attached")
	do("refused: remove a group with members", s.members(true))
	do("refused: remove an attached policy", s.RemoveCannedPolicy(ctx, "write"))
	do("refused: missing member", s.members(false, "nobody"))
	do("refused: missing policy", s.SetPolicy(ctx, "nothing", "app", false))

	do("change policy", s.AddCannedPolicy(ctx, "write", policy("s3:PutObject", "s3:GetObject")))
	do("change user", s.SetUser(ctx, "app", secret+"2", madmin.AccountDisabled))
	do("disable group", s.SetGroupStatus(ctx, "team", madmin.GroupDisabled))
	s.readIdentities("changed")

	do("enable user", s.SetUserStatus(ctx, "app", madmin.AccountEnabled))
	do("enable group again", s.SetGroupStatus(ctx, "team", madmin.GroupEnabled))
	show("detach")(s.DetachPolicy(ctx, ofUser))
	do("clear policies", s.SetPolicy(ctx, "", "team", true))
	do("leave", s.members(true, "app"))
	do("leave again", s.members(true, "app"))
	s.readIdentities("detached")

	do("remove group", s.members(true))
	do("remove policy", s.RemoveCannedPolicy(ctx, "write"))
	do("remove user", s.RemoveUser(ctx, "app"))
	s.readIdentities("missing")
	do("missing: remove group", s.members(true))
	do("missing: remove user", s.RemoveUser(ctx, "app"))
}

// Terraform applies ten resources at a time.
func (s server) inParallel() {
	do("add busy user", s.AddUser(ctx, "busy", secret))
	var running sync.WaitGroup
	for i := range 10 {
		running.Go(func() {
			change := madmin.GroupAddRemove{Group: fmt.Sprint("group", i), Members: []string{"busy"}}
			must(0, s.UpdateGroupMembers(ctx, change))
		})
	}
	running.Wait()
	show("busy user")(s.GetUserInfo(ctx, "busy"))
}

func (s server) keys(parent string) {
	key, password := "key-of-"+parent, secret
	read := func(when string) {
		show(when + ": " + key)(s.InfoServiceAccount(ctx, key))
		show(when + ": list " + key)(s.ListServiceAccounts(ctx, parent))
		show(when + ": write with " + key)(s.canWrite(key, password))
	}
	update := func(what string, change madmin.UpdateServiceAccountReq) {
		do(what+": update "+key, s.UpdateServiceAccount(ctx, key, change))
		read(what)
	}
	never, later := time.Unix(0, 0).UTC(), must(time.Parse(time.RFC3339, os.Getenv("EXPIRY")))
	show("add " + key)(s.AddServiceAccount(ctx, madmin.AddServiceAccountReq{
		TargetUser: parent, AccessKey: key, SecretKey: secret, Policy: blank, Expiration: &never}))
	read("created")
	update("disabled", madmin.UpdateServiceAccountReq{NewStatus: "off", NewPolicy: blank})
	update("limited", madmin.UpdateServiceAccountReq{NewStatus: "on", NewPolicy: policy("s3:GetObject"),
		NewName: "backup", NewDescription: "Nightly, for Zoë", NewExpiration: &later})
	password += "2"
	update("unlimited", madmin.UpdateServiceAccountReq{NewPolicy: blank, NewExpiration: &never, NewSecretKey: password})
	do("remove "+key, s.DeleteServiceAccount(ctx, key))
	read("missing")
	do("missing: remove "+key, s.DeleteServiceAccount(ctx, key))

	pair := must(s.AddServiceAccount(ctx, madmin.AddServiceAccountReq{TargetUser: parent, Policy: blank}))
	show("generated: " + key)(s.InfoServiceAccount(ctx, pair.AccessKey))
	show("generated: write with " + key)(s.canWrite(pair.AccessKey, pair.SecretKey))
}

func (s server) quota() {
	show("no quota")(s.GetBucketQuota(ctx, "data"))
	quota := madmin.BucketQuota{Quota: 1 << 30, Size: 1 << 30, Type: madmin.HardQuota}
	do("set quota", s.SetBucketQuota(ctx, "data", &quota))
	show("quota")(s.GetBucketQuota(ctx, "data"))
	do("clear quota", s.SetBucketQuota(ctx, "data", &madmin.BucketQuota{}))
	show("cleared quota")(s.GetBucketQuota(ctx, "data"))
}

func (s server) replicate(other server) {
	read := func(when string) {
		show(when + ": rules")(s.s3.GetBucketReplication(ctx, "data"))
		show(when + ": targets")(s.ListRemoteTargets(ctx, "data", ""))
	}
	putRule := func(rule replication.Options) error {
		var config replication.Config
		must(0, config.AddRule(rule))
		return s.s3.SetBucketReplication(ctx, "data", config)
	}
	must(0, other.AddUser(ctx, "replicator", secret))
	must(0, other.SetPolicy(ctx, "readwrite", "replicator", false))
	read("unreplicated")
	arn := must(s.SetRemoteTarget(ctx, "data", &madmin.BucketTarget{
		Endpoint: other.address, TargetBucket: "data", Path: "auto", API: "s3v4", Type: madmin.ReplicationService,
		Credentials: &madmin.Credentials{AccessKey: "replicator", SecretKey: secret}, HealthCheckDuration: 30 * time.Second}))
	rule := replication.Options{ID: "one", Priority: "1", RuleStatus: "enable", DestBucket: arn,
		ReplicateDeletes: "enable", ReplicateDeleteMarkers: "enable", ReplicaSync: "enable", ExistingObjectReplicate: "enable"}
	do("add rule", putRule(rule))
	read("replicated")
	must(s.s3.PutObject(ctx, "data", "copy", strings.NewReader("abc"), 3, minio.PutObjectOptions{}))
	var copied minio.ObjectInfo
	for i := 0; i < 600 && copied.Size == 0; i++ {
		time.Sleep(100 * time.Millisecond)
		copied, _ = other.s3.StatObject(ctx, "data", "copy", minio.StatObjectOptions{})
	}
	show("copied bytes")(copied.Size, nil)
	do("refused: remove a target in use", s.RemoveRemoteTarget(ctx, "data", arn))

	target := must(s.ListRemoteTargets(ctx, "data", ""))[0]
	target.Credentials = &madmin.Credentials{AccessKey: os.Args[3], SecretKey: os.Args[4]}
	target.BandwidthLimit, target.Path, target.DisableProxy, target.HealthCheckDuration = 200e6, "on", true, time.Minute
	show("change path")(s.UpdateRemoteTarget(ctx, &target, madmin.PathUpdateType))
	read("path changed")
	show("change target")(s.UpdateRemoteTarget(ctx, &target, madmin.CredentialsUpdateType,
		madmin.BandwidthLimitUpdateType, madmin.ProxyUpdateType, madmin.HealthCheckDurationUpdateType))
	rule.ReplicateDeletes, rule.ReplicateDeleteMarkers = "disable", "disable"
	rule.ReplicaSync, rule.ExistingObjectReplicate, rule.StorageClass = "disable", "disable", "STANDARD"
	for _, rule.Prefix = range []string{"", "in/"} {
		for _, rule.TagString = range []string{"", "a=b", "a=b&c=d"} {
			do("put filter "+rule.Prefix+rule.TagString, putRule(rule))
			read("filter " + rule.Prefix + rule.TagString)
		}
	}

	target.DisableProxy, target.HealthCheckDuration = false, 5*time.Second
	show("lenient: settings without effect")(s.UpdateRemoteTarget(ctx, &target,
		madmin.ProxyUpdateType, madmin.HealthCheckDurationUpdateType))
	do("remove rules", s.s3.SetBucketReplication(ctx, "data", replication.Config{}))
	left := must(s.ListRemoteTargets(ctx, "data", ""))
	show("lenient: targets left")(len(left), nil)
	for _, one := range left {
		must(0, s.RemoveRemoteTarget(ctx, "data", one.Arn))
	}
	read("destroyed")
	do("suspend versioning", s.s3.SuspendVersioning(ctx, "data"))
}

func main() {
	source, target := connect(os.Args[1], os.Args[3], os.Args[4]), connect(os.Args[2], os.Args[3], os.Args[4])
	for _, s := range []server{source, target} {
		must(0, s.s3.MakeBucket(ctx, "data", minio.MakeBucketOptions{}))
		must(0, s.s3.EnableVersioning(ctx, "data"))
	}
	source.identities()
	source.inParallel()
	must(0, source.SetPolicy(ctx, "readwrite", "busy", false))
	source.keys("busy")
	source.keys(os.Args[3])
	source.quota()
	source.replicate(target)
	must(0, json.NewEncoder(os.Stdout).Encode(results))
}
