package buckettest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The bucket and the credentials of all servers. Garage prescribes the form of the keys.
const (
	bucketName      = "backups"
	region          = "test-region"
	accessKeyID     = "GK0123456789abcdef01234567"
	secretAccessKey = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
)

const startTimeout = 2 * time.Minute

// Server is an S3 server in a process of its own, with one bucket. It ends with the test. Its methods must be called
// from the test's goroutine.
type Server struct {
	t       testing.TB
	dir     string
	address string
	command []string

	cmd  *exec.Cmd
	done chan struct{} // closed when cmd has exited
}

func newServer(t testing.TB) (s *Server, host string) {
	host = loopback.Host()
	s = &Server{t: t, dir: t.TempDir(), address: loopback.At(host)}
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Logf("The S3 server printed:\n%s", s.output())
		}
	})
	return s, host
}

// Garage starts a Garage server.
func Garage(t testing.TB) *Server {
	t.Helper()
	program := testenv.Program(t, "garage")
	s, host := newServer(t)
	config := s.write("garage.toml", fmt.Sprintf(`
metadata_dir = %q
data_dir = %q
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = %[3]q
rpc_public_addr = %[3]q
rpc_secret = %q

[s3_api]
s3_region = %q
api_bind_addr = %q
`, filepath.Join(s.dir, "meta"), filepath.Join(s.dir, "data"), loopback.At(host), secretAccessKey, region, s.address))
	s.command = []string{program, "-c", config, "server"}
	s.launch()

	garage := func(args ...string) (out string) {
		s.await("garage "+strings.Join(args, " "), func(ctx context.Context) error {
			var stderr strings.Builder
			cmd := exec.CommandContext(ctx, program, append([]string{"-c", config}, args...)...)
			cmd.Stderr, cmd.Env = &stderr, s.environment()
			stdout, err := cmd.Output()
			if err != nil {
				return fmt.Errorf("%w: %s", err, stderr.String())
			}
			out = string(stdout)
			return nil
		})
		return out
	}
	node, _, _ := strings.Cut(garage("node", "id", "--quiet"), "@")
	garage("layout", "assign", "--zone=test", "--capacity=10G", node)
	garage("layout", "apply", "--version=1")
	garage("key", "import", "--yes", accessKeyID, secretAccessKey)
	garage("bucket", "create", bucketName)
	garage("bucket", "allow", "--read", "--write", "--key="+accessKeyID, bucketName)
	s.awaitWrites()
	return s
}

// SeaweedFS starts a SeaweedFS server, or skips the test if it is not installed.
func SeaweedFS(t testing.TB) *Server {
	t.Helper()
	program, err := exec.LookPath("weed")
	if err != nil {
		t.Skip("SeaweedFS (weed) is optional, and not installed")
	}
	s, host := newServer(t)
	_, port, err := net.SplitHostPort(s.address)
	require.NoError(t, err)
	identities := s.write("s3.json", fmt.Sprintf(
		`{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin", "Read", "Write", "List"]}]}`,
		accessKeyID, secretAccessKey))
	s.command = []string{
		program, "-logtostderr", "server", "-dir=" + s.dir, "-ip=" + host, "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=256", "-volume.max=64", "-volume.minFreeSpace=64MiB",
		"-s3", "-s3.config=" + identities, "-s3.port.iceberg=0",
		"-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock", // The full paths could be too long for a socket.
	}
	for service, port := range map[string]string{"s3": port, "master": loopback.Port(host), "volume": loopback.Port(host), "filer": loopback.Port(host)} {
		grpcPort := loopback.Port(host)
		s.command = append(s.command, "-"+service+".port="+port, "-"+service+".port.grpc="+grpcPort)
		// No flag moves this socket, and a killed server leaves it behind.
		t.Cleanup(func() { _ = os.Remove("/tmp/seaweedfs-" + service + "-grpc-" + grpcPort + ".sock") })
	}
	s.launch()

	transport := &http.Transport{DisableKeepAlives: true}
	client, err := minio.New(s.address, &minio.Options{
		Creds: credentials.NewStaticV4(accessKeyID, secretAccessKey, ""), Region: region, Transport: transport, MaxRetries: 1,
	})
	require.NoError(t, err)
	s.await("create the bucket", func(ctx context.Context) error { return client.MakeBucket(ctx, bucketName, minio.MakeBucketOptions{}) })
	s.awaitWrites()
	return s
}

// Config returns the location of a prefix in the server's bucket, with valid credentials.
func (s *Server) Config(prefix string) bucket.Config {
	return bucket.Config{
		URL: "s3://" + bucketName + "/" + prefix, Endpoint: "http://" + s.address, Region: region,
		AccessKeyID: accessKeyID, SecretAccessKey: secretAccessKey,
	}
}

// Kill ends the server with SIGKILL.
func (s *Server) Kill() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill() // It may have exited already.
		<-s.done
		s.cmd = nil
	}
}

// Restart kills the server if it is running, starts it with the same data and address, and waits until it works.
func (s *Server) Restart() {
	s.t.Helper()
	s.Kill()
	s.launch()
	s.awaitWrites()
}

func (s *Server) write(name, text string) (path string) {
	path = filepath.Join(s.dir, name)
	require.NoError(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// environment hides the user's settings, such as credentials and proxies, from the server.
func (s *Server) environment() []string {
	return []string{"HOME=" + s.dir, "TMPDIR=" + s.dir, "RUST_LOG=warn"}
}

func (s *Server) launch() {
	s.t.Helper()
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(s.t, err)
	defer func() { require.NoError(s.t, log.Close()) }()
	cmd, done := exec.Command(s.command[0], s.command[1:]...), make(chan struct{})
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = s.dir, s.environment(), log, log, dieWithParent()
	require.NoError(s.t, cmd.Start())
	s.cmd, s.done = cmd, done
	go func() {
		_ = cmd.Wait() // await reports an early exit.
		close(done)
	}()
}

// output returns the end of the server's log.
func (s *Server) output() []byte {
	text, _ := os.ReadFile(filepath.Join(s.dir, "log"))
	return text[max(0, len(text)-3000):]
}

// await repeats a step until it succeeds.
func (s *Server) await(what string, step func(context.Context) error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), startTimeout)
	defer cancel()
	for err := step(ctx); err != nil; err = step(ctx) {
		select {
		case <-s.done:
			s.t.Fatalf("%s: the S3 server has exited: %v", what, err)
		default:
		}
		if !backoff.Sleep(ctx, 50*time.Millisecond) {
			s.t.Fatalf("%s: no success within %s: %v", what, startTimeout, err)
		}
	}
}

// awaitWrites waits until the server stores an object that is too large to be kept with the metadata.
func (s *Server) awaitWrites() {
	s.t.Helper()
	b, err := bucket.Open(s.Config("probe"))
	require.NoError(s.t, err)
	defer b.Close()
	s.await("connect", func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	s.await("store an object", func(ctx context.Context) error { return b.Put(ctx, "object", make([]byte, 64<<10)) })
}
