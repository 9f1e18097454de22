package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
)

// The parts of a file that ends with the user pay.
const (
	payUser    = "barograph:\n  access:\n    users:\n      - name: pay\n        certificate_name: pay\n        roles: [read]\n"
	payScope   = "        scope: {labels: {team: pay}, match: '{env!=\"<dev>\"}'}\n"
	payTenants = "        tenants: [a]\n    tenant_label: tenant\n"
	allScope   = "        scope: all\n"
)

func loadWithScopes(t *testing.T, scopes *access.Scopes, text string) (*File, error) {
	flags := Flags{ConfigFile: filepath.Join(t.TempDir(), "a.yml")}
	require.NoError(t, os.WriteFile(flags.ConfigFile, []byte(text), 0o600))
	return flags.Load(scopes)
}

func TestRecordedScopes(t *testing.T) {
	const (
		scoped     = payUser + payScope
		otherScope = payUser + "        scope: {labels: {team: shop}}\n"
		oneTenant  = payUser + "        scope: {labels: {tenant: a}}\n"
		oneLabel   = payUser + "        scope:\n          labels:\n            team: pay\n"
		twoLabels  = oneLabel + "            env: prod-eu\n"
		shorter    = oneLabel + "            env: prod\n"
		anonymous  = "barograph:\n  access:\n    anonymous:\n        roles: [read]\n"
	)
	for name, tc := range map[string]struct {
		starts, reloads []string
		want            string // a file with the rights that are in force in the end
	}{
		"missing twice":             {starts: []string{scoped, payUser, payUser}, want: scoped},
		"still missing at a reload": {starts: []string{scoped, payUser}, reloads: []string{payUser}, want: scoped},
		"anonymous":                 {starts: []string{anonymous + payScope, anonymous}, want: anonymous + payScope},
		"user was missing":          {starts: []string{scoped, anonymous}, reloads: []string{payUser}, want: scoped},
		"section was missing":       {starts: []string{scoped, "", payUser}, want: scoped},
		"tenants":                   {starts: []string{payUser + payTenants, payUser}, want: payUser + payTenants},
		"tenants beside a scope":    {starts: []string{scoped + payTenants, scoped}, want: scoped + payTenants},
		"scope beside tenants":      {starts: []string{scoped + payTenants, payUser + payTenants}, want: scoped + payTenants},
		"tenants, scope changed":    {starts: []string{scoped + payTenants, otherScope, otherScope}, want: otherScope + payTenants},
		"tenants, scope added":      {starts: []string{payUser + payTenants, scoped}, want: scoped + payTenants},
		"tenants become a label":    {starts: []string{scoped + payTenants, oneTenant}, want: oneTenant},
		"tenants lifted":            {starts: []string{scoped + payTenants, payUser + allScope}, want: payUser + allScope},
		"tenants end at a reload":   {starts: []string{scoped + payTenants}, reloads: []string{otherScope + "# end"}, want: otherScope + "# end"},
		"replaced by tenants":       {starts: []string{scoped, payUser + payTenants}, want: payUser + payTenants},
		"changed":                   {starts: []string{scoped, otherScope, payUser}, want: otherScope},
		"cut off twice":             {starts: []string{twoLabels, oneLabel, oneLabel}, reloads: []string{oneLabel}, want: twoLabels},
		"label removed on purpose":  {starts: []string{twoLabels, oneLabel + "# end"}, want: oneLabel + "# end"},
		"removal confirmed":         {starts: []string{twoLabels, oneLabel}, reloads: []string{oneLabel + "# end"}, want: oneLabel + "# end"},
		"label removed mid-file":    {starts: []string{twoLabels, oneLabel + "global: {}\n"}, want: oneLabel + "global: {}\n"},
		"half a character":          {starts: []string{twoLabels, oneLabel + "            env: prod\uFFFD"}, want: twoLabels},
		"label added":               {starts: []string{oneLabel, twoLabels}, want: twoLabels},
		"value shortened":           {starts: []string{twoLabels, shorter}, want: shorter},
		"lifted":                    {starts: []string{scoped, payUser + allScope}, want: payUser + allScope},
		"lifted for good":           {starts: []string{scoped, payUser + allScope, payUser}, want: payUser},
		"lifted by a reload":        {starts: []string{scoped, payUser}, reloads: []string{payUser + allScope, payUser}, want: payUser},
		"removed by a reload":       {starts: []string{scoped}, reloads: []string{payUser + "# end"}, want: payUser + "# end"},
	} {
		t.Run(name, func(t *testing.T) {
			var scopes *access.Scopes
			var inForce *File
			dir, files := t.TempDir(), append(tc.starts, tc.reloads...)
			for i, text := range files {
				if i < len(tc.starts) {
					scopes = access.LoadScopes(vfs.Default, dir)
				}
				next, err := loadWithScopes(t, scopes, text)
				require.NoError(t, err)
				if i >= len(tc.starts) {
					require.NoError(t, inForce.CheckSuccessor(next, true))
				}
				inForce = next
				scopes.Set(inForce.Barograph.Access)
				require.NoError(t, scopes.Save())
			}

			want, err := loadWithScopes(t, nil, tc.want)
			require.NoError(t, err)
			require.Empty(t, access.ChangedRights(want.Users(), inForce.Users()))
			require.Equal(t, tc.want != files[len(files)-1], len(inForce.Barograph.Access.Restored()) > 0)
		})
	}
}

// Wherever a file is cut off within a user's restrictions, a start either fails or keeps them.
func TestStartWithTruncatedScope(t *testing.T) {
	const (
		user    = "barograph:\n  access:\n    tenant_label: tenant\n    users:\n      - name: pay\n        certificate_name: pay\n        roles: [read]\n"
		scope   = "        scope:\n"
		forced  = "          labels:\n            team: pay-eu\n            env: prod\n"
		match   = "          match: up{job=\"api\"}\n"
		tenants = "        tenants:\n          - shop-eu\n"
	)
	for name, restrictions := range map[string]string{
		"labels first":  scope + forced + match + tenants,
		"match first":   scope + match + forced,
		"commented out": scope + forced + "#            old: label\n" + match,
		"folded match":  scope + "          match: >-\n            up\n            {job=\"api\"}\n",
		"tenants first": tenants + scope + forced,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			scopes := access.LoadScopes(vfs.Default, dir)
			whole, err := loadWithScopes(t, scopes, user+restrictions)
			require.NoError(t, err)
			scopes.Set(whole.Barograph.Access)
			require.NoError(t, scopes.Save())

			started := 0
			for n := range len(restrictions) {
				cut, err := loadWithScopes(t, access.LoadScopes(vfs.Default, dir), user+restrictions[:n])
				if err == nil {
					started++
					require.Empty(t, access.ChangedRights(whole.Users(), cut.Users()), restrictions[:n])
				}
			}
			require.Greater(t, started, 10)
		})
	}
}

func TestScopeAll(t *testing.T) {
	f, err := loadWithScopes(t, nil, payUser+allScope)
	require.NoError(t, err)
	require.Contains(t, f.String(), "scope: all\n")
	user, _ := f.Users().ByOwner("pay")
	require.Nil(t, user.Scope)

	for scope, want := range map[string]string{"al": "or the word all", "true": "or the word all", "''": "scope is empty", "{word: all}": "unknown key"} {
		_, err := loadWithScopes(t, nil, payUser+"        scope: "+scope)
		require.ErrorContains(t, err, want)
	}
}

func TestScopesOfVersion1(t *testing.T) {
	got, err := loadWithScopes(t, access.LoadScopes(vfs.Default, "testdata/v1"), payUser)
	require.NoError(t, err)
	want, err := loadWithScopes(t, nil, payUser+payScope+payTenants)
	require.NoError(t, err)
	require.Equal(t, want.String(), got.String())
}

func TestDamagedScopes(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "scopes"), []byte(`{"version":1,"cr`), 0o600))
	scopes := access.LoadScopes(vfs.Default, dir)
	_, err := loadWithScopes(t, scopes, payUser)
	require.ErrorContains(t, err, `user "pay" has no scope, and the recorded scopes`)

	// A file that leaves nothing out replaces the record.
	f, err := loadWithScopes(t, scopes, payUser+allScope)
	require.NoError(t, err)
	scopes.Set(f.Barograph.Access)
	require.NoError(t, scopes.Save())
	_, err = loadWithScopes(t, access.LoadScopes(vfs.Default, dir), payUser)
	require.NoError(t, err)
}
