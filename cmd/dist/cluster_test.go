//go:build dist

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// packagedNode is a Debian system with the package. A chroot has no systemd, so the test starts and stops the service.
type packagedNode struct {
	dir, web, gossip, rpc string
	service               *process
}

func (n *packagedNode) start(t *testing.T) {
	t.Helper()
	args := command(t, "chroot", n.dir, "sh", "-c", `. /etc/default/barograph && echo "$ARGS"`)
	own := fmt.Sprintf(" --node.name=%s --web.listen-address=%[1]s --cluster.gossip-address=%s --cluster.rpc-address=%s", n.web, n.gossip, n.rpc)
	n.service = start(t, serviceCommand(t, n.dir, args+own))
}

func (n *packagedNode) follow(t *testing.T, script string) {
	t.Helper()
	for line := range strings.Lines(strings.ReplaceAll(script, "sudo ", "")) {
		switch strings.TrimSpace(line) {
		case "systemctl stop barograph":
			n.service.signal(syscall.SIGTERM)
		case "systemctl start barograph":
			n.start(t)
		default:
			command(t, "chroot", n.dir, "sh", "-ec", line)
		}
	}
}

func TestClusterFromPackages(t *testing.T) {
	_, section, _ := strings.Cut(readFile(t, "../../docs/operations/cluster.md"), "### From packages")
	script := firstCommands(t, section)

	var nodes []*packagedNode
	for i := range 3 {
		host := loopback.Host()
		n := &packagedNode{dir: debian(t), web: loopback.At(host), gossip: loopback.At(host), rpc: loopback.At(host)}
		command(t, "cp", built(t, "*_amd64.deb"), filepath.Join(n.dir, "tmp/new.deb"))
		command(t, "chroot", n.dir, "dpkg", "--install", "/tmp/new.deb")
		n.start(t)
		storesAndAnswers(t, n.web)

		script = strings.ReplaceAll(script, fmt.Sprintf("n%d:11015", i+1), n.gossip)
		nodes = append(nodes, n)
	}

	key := command(t, "chroot", nodes[0].dir, "barograph", "key", "new")
	for _, n := range nodes {
		write(t, filepath.Join(n.dir, "cluster.key"), key)
		n.follow(t, script)
	}
	for _, n := range nodes {
		eventually(t, time.Minute, "each node has the metrics of all three", func() bool {
			return strings.Contains(get("http://"+n.web+query("count(up)")), `"3"]`)
		})
	}
}
