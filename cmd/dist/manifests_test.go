package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The parts of a pod that the tests understand.
type (
	pod struct {
		Metadata struct{ Name, UID, Namespace string }
		Spec     struct {
			ServiceAccountName         string
			InitContainers, Containers []container
			Volumes                    []volume
		}
	}
	container struct {
		Name, Image   string
		Command, Args []string
		Env           []struct {
			Name, Value string
			ValueFrom   struct{ FieldRef struct{ FieldPath string } }
		}
		VolumeMounts                                []volumeMount
		Ports                                       []containerPort
		StartupProbe, ReadinessProbe, LivenessProbe struct{ HTTPGet struct{ Path, Port string } }
	}
	containerPort struct {
		Name          string
		ContainerPort int
	}
	volumeMount struct {
		Name, MountPath, SubPath string
		ReadOnly                 bool
	}
	volume struct {
		volumeSource
		Name                  string
		EmptyDir              *struct{}
		PersistentVolumeClaim *struct{ ClaimName string }
		Projected             struct{ Sources []volumeSource }
	}
	volumeSource struct {
		ConfigMap, Secret   *struct{ Name, SecretName string }
		ServiceAccountToken *struct{ Path string }
	}
)

type object = map[string]any

// manifests are Kubernetes objects by kind and name, such as Service/barograph.
type manifests map[string]object

const namedSecrets = "--values=testdata/secret-values.yaml"

// helmTemplate returns the command that renders a chart as the release barograph.
func helmTemplate(t *testing.T, chart string, flags ...string) *exec.Cmd {
	t.Helper()
	args := []string{"template", "barograph", chart, "--namespace=default", "--set=image.repository=example.org/barograph", namedSecrets}
	return exec.Command(testenv.Program(t, "helm"), append(args, flags...)...)
}

// render returns the objects of a chart.
func render(t *testing.T, chart string, flags ...string) manifests {
	t.Helper()
	cmd := helmTemplate(t, chart, flags...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	require.NoError(t, err)

	all := manifests{}
	for document := range strings.SplitSeq(string(out), "\n---\n") {
		if o := parseYAML(t, document+"\n"); o != nil {
			all[fmt.Sprint(o["kind"], "/", field(o, "metadata.name"))] = o
		}
	}
	return all
}

// files returns the files of a ConfigMap or a Secret, by name.
func (m manifests) files(t *testing.T, source volumeSource) map[string]string {
	t.Helper()
	files := map[string]string{}
	switch {
	case source.ConfigMap != nil:
		files = convert[map[string]string](t, m["ConfigMap/"+source.ConfigMap.Name]["data"])
	case source.Secret != nil:
		secret := m["Secret/"+cmp.Or(source.Secret.Name, source.Secret.SecretName)]
		for name, text := range convert[map[string][]byte](t, secret["data"]) {
			files[name] = string(text)
		}
	}
	return files
}

func parseYAML(t *testing.T, text string) object {
	t.Helper()
	var o object
	require.NoError(t, yaml.Unmarshal([]byte(text), &o))
	return o
}

// field returns the value at a path of keys that are separated by dots, or nil. In a list, the key is an entry's name.
func field(value any, path string) any {
	for key := range strings.SplitSeq(path, ".") {
		children, _ := value.(object)
		if list, ok := value.([]any); ok {
			children = object{}
			for _, entry := range list {
				children[fmt.Sprint(field(entry, "name"))] = entry
			}
		}
		value = children[key]
	}
	return value
}

// convert decodes part of an object, which must exist, into a Go type.
func convert[T any](t *testing.T, value any) T {
	t.Helper()
	require.NotNil(t, value)
	text, err := json.Marshal(value)
	require.NoError(t, err)

	var result T
	require.NoError(t, json.Unmarshal(text, &result))
	return result
}
