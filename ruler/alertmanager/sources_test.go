package alertmanager

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var withTemplate = withReceiver(`wecom_configs: [{url: 'http://hooks/a', text: '{{ template "text" . }}'}]`) + "templates: [text.tmpl]\n"

func (r *rig) writeTemplate(text string) {
	require.NoError(r.t, os.WriteFile(filepath.Join(filepath.Dir(r.file), "text.tmpl"), []byte(text), 0o600))
}

func (r *rig) requireText(want string) {
	r.t.Helper()
	r.respondWith(answer(`{"errcode":0}`))
	r.fire("a")
	time.Sleep(time.Minute)
	require.Equal(r.t, want, textOf(r.t, r.take()[0]))
}

func TestStartWithAnInvalidFile(t *testing.T) {
	saved := filepath.Join(t.TempDir(), "saved")
	inRig(t, withTemplate, func(r *rig) {
		r.nodes[0].stop()
		r.savedFile = saved
		r.writeTemplate(`{{ define "text" }}valid{{ end }}`)
		r.start().stop()
		info, err := os.Stat(saved)
		require.NoError(r.t, err)
		require.Equal(r.t, os.FileMode(0o600), info.Mode())

		r.writeTemplate(`{{ define "text" }}`)
		r.start().stop()
		n := r.start()
		require.Error(r.t, n.Status().ConfigErr)
		r.requireText("valid")

		require.NoError(r.t, os.Truncate(saved, info.Size()/2))
		require.False(r.t, r.start().Status().HasConfig)
	})
}

func TestAutomaticReloadOfAnEmptiedTemplate(t *testing.T) {
	inRig(t, withTemplate, func(r *rig) {
		r.writeTemplate(`{{ define "text" }}kept{{ end }}`)
		require.NoError(r.t, r.nodes[0].ReloadUnattended())
		r.writeTemplate("\n")
		for range 2 {
			require.ErrorContains(r.t, r.nodes[0].ReloadUnattended(), "text.tmpl, which has become empty")
		}
		r.requireText("kept")
		require.NoError(r.t, r.nodes[0].Reload())
	})
}

func TestLostTemplateFile(t *testing.T) {
	saved := filepath.Join(t.TempDir(), "saved")
	inRig(t, withTemplate, func(r *rig) {
		r.nodes[0].stop()
		r.savedFile = saved
		r.writeTemplate(`{{ define "text" }}kept{{ end }}`)
		n := r.start()
		require.NoError(r.t, os.Remove(filepath.Join(filepath.Dir(r.file), "text.tmpl")))
		require.ErrorContains(r.t, n.ReloadUnattended(), "text.tmpl is gone or empty")
		n.stop()

		n = r.start()
		require.Error(r.t, n.Status().ConfigErr)
		r.requireText("kept")
		r.configure(basic)
		require.NoError(r.t, n.ReloadUnattended(), "nothing needs it any more")
	})
}
