package main

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// A SIGHUP during the start causes a reload. systemd is notified when the port listens, even if the node is not ready.
func TestHangupDuringStartAndNotify(t *testing.T) {
	program := binary(t) // It can be built only in the directory of its sources.
	t.Chdir(t.TempDir())
	systemd, err := net.ListenPacket("unixgram", "@barograph-test-"+loopback.Address())
	require.NoError(t, err)
	defer systemd.Close()
	require.NoError(t, syscall.Mkfifo("barograph.yml", 0o600)) // The node blocks while it reads its configuration.
	require.NoError(t, os.WriteFile("next.yml", nil, 0o600))

	addr, gossip := loopback.Address(), loopback.Address()
	var log syncBuffer
	cmd := exec.Command(program, "serve", "--config.file=barograph.yml", "--storage.path="+filepath.Join(t.TempDir(), "data"),
		"--web.listen-address="+addr, "--cluster.name=test", "--cluster.bootstrap-expect=3", "--cluster.join="+gossip,
		"--cluster.gossip-address="+gossip, "--cluster.rpc-address="+loopback.Address())
	cmd.Env, cmd.Stderr = append(os.Environ(), "NOTIFY_SOCKET="+systemd.LocalAddr().String()), &log
	require.NoError(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	var pipe *os.File
	require.Eventually(t, func() bool {
		pipe, _ = os.OpenFile("barograph.yml", os.O_WRONLY|syscall.O_NONBLOCK, 0) // It fails until there is a reader.
		return pipe != nil
	}, patience, time.Millisecond, "%s", &log)
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	require.NoError(t, os.Rename("next.yml", "barograph.yml"))
	require.NoError(t, pipe.Close())

	require.NoError(t, systemd.SetReadDeadline(time.Now().Add(patience)))
	message := make([]byte, 100)
	n, _, err := systemd.ReadFrom(message)
	require.NoError(t, err, "%s", &log)
	require.Equal(t, "READY=1", string(message[:n]))
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	resp, err := client.Get("http://" + addr + "/-/ready")
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode)
	requireLogged(t, &log, "Loaded the configuration")
}
