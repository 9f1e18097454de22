package flinktest

import (
	_ "embed"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed Lines.java
var job []byte

// Reporter is the prefix of the reporter's settings.
const Reporter = "metrics.reporter.pushgateway."

// Home returns the directory with Flink's lib and plugins: FLINK_HOME, or the one where .ci/full installs them.
func Home() (string, error) {
	home := os.Getenv("FLINK_HOME")
	if cache, err := os.UserCacheDir(); home == "" && err == nil {
		home = filepath.Join(cache, "barograph", "flink", "pyflink")
	}
	if found, _ := filepath.Glob(filepath.Join(home, "plugins", "metrics-prometheus", "*.jar")); len(found) == 0 {
		return "", errors.New("no Flink is installed: FLINK_HOME must name a folder with its lib and plugins")
	}
	return home, nil
}

// Options describe a Flink cluster.
type Options struct {
	Java     string   // the path of the program
	Home     string   // see Home
	Dir      string   // for the configuration and temporary files
	RPC      string   // a free HOST:PORT for the JobManager; both processes listen only on that host
	Lines    string   // the HOST:PORT that the job reads from
	PushURL  string   // where the metrics are pushed to, if anywhere
	Settings []string // further lines of config.yaml
}

// Commands writes the configuration, and returns the two processes for the caller to start.
func Commands(o Options) (jobManager, taskManager *exec.Cmd, err error) {
	host, port, err := net.SplitHostPort(o.RPC)
	if err != nil {
		return nil, nil, err
	}
	lineHost, linePort, err := net.SplitHostPort(o.Lines)
	if err != nil {
		return nil, nil, err
	}
	config := append([]string{
		"jobmanager.rpc.address: " + host, "jobmanager.rpc.port: " + port, "jobmanager.bind-host: " + host,
		"rest.address: " + host, "rest.bind-address: " + host, "rest.bind-port: 0",
		"taskmanager.host: " + host, "taskmanager.bind-host: " + host, "io.tmp.dirs: " + o.Dir,
		// Flink's own script computes these. Without it they must be set.
		"jobmanager.memory.process.size: 600m",
		"taskmanager.cpu.cores: 1", "taskmanager.numberOfTaskSlots: 1",
		"taskmanager.memory.framework.heap.size: 64m", "taskmanager.memory.framework.off-heap.size: 32m",
		"taskmanager.memory.task.heap.size: 64m", "taskmanager.memory.task.off-heap.size: 0m", "taskmanager.memory.managed.size: 8m",
		"taskmanager.memory.network.min: 8m", "taskmanager.memory.network.max: 8m", "taskmanager.memory.jvm-metaspace.size: 100m",
		"taskmanager.memory.jvm-overhead.min: 64m", "taskmanager.memory.jvm-overhead.max: 64m",
		// By default the job fails when its TaskManager stops or responds slowly, and then the JobManager exits too.
		"restart-strategy.type: fixed-delay", "restart-strategy.fixed-delay.attempts: 1000",
		"pekko.ask.timeout: 5 min", "heartbeat.timeout: 300000",
	}, o.Settings...)
	if o.PushURL != "" {
		config = append(config, "metrics.reporters: pushgateway",
			Reporter+"factory.class: org.apache.flink.metrics.prometheus.PrometheusPushGatewayReporterFactory", Reporter+"hostUrl: "+o.PushURL)
	}
	source := filepath.Join(o.Dir, "Lines.java")
	if err := errors.Join(
		os.WriteFile(filepath.Join(o.Dir, "config.yaml"), []byte(strings.Join(config, "\n")+"\n"), 0o644),
		os.WriteFile(source, job, 0o644),
	); err != nil {
		return nil, nil, err
	}
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command(o.Java, append([]string{
			"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
			"--add-opens=java.base/java.lang=ALL-UNNAMED", "--add-opens=java.base/java.util=ALL-UNNAMED", "--add-opens=java.base/java.net=ALL-UNNAMED",
			"-cp", filepath.Join(o.Home, "lib", "*"),
		}, args...)...)
		cmd.Env = append(os.Environ(), "FLINK_LIB_DIR="+filepath.Join(o.Home, "lib"), "FLINK_PLUGINS_DIR="+filepath.Join(o.Home, "plugins"))
		return cmd
	}
	// A Java runtime has no compiler, but Flink has one. The compiler's main class runs the main class of a source file.
	jobManager = command("org.apache.flink.container.entrypoint.StandaloneApplicationClusterEntryPoint", "--configDir", o.Dir,
		"--job-classname", "org.codehaus.janino.SimpleCompiler", source, "Lines", lineHost, linePort)
	return jobManager, command("org.apache.flink.runtime.taskexecutor.TaskManagerRunner", "--configDir", o.Dir), nil
}
