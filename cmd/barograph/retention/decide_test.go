package retention

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
	"github.com/barograph-db/barograph/storage"
)

const (
	day = 24 * time.Hour
	gib = 1 << 30
)

var today = time.Date(2026, 6, 30, 12, 0, 0, 0, time.UTC)

// settingsOf returns the settings of a command line, which may have Prometheus' flags, and a configuration file.
func settingsOf(t *testing.T, args, file string) config.RetentionSettings {
	t.Helper()
	translated, err := promflags.Translate(strings.Fields(args))
	require.NoError(t, err)
	var flags config.Flags
	app := kingpin.New("barograph", "")
	flags.Register(app.Command("serve", ""))
	_, err = app.Parse(append([]string{"serve"}, translated.Args...))
	require.NoError(t, err)

	flags.Storage.Prometheus, flags.ConfigFile = translated.Retention, filepath.Join(t.TempDir(), "a.yml")
	require.NoError(t, os.WriteFile(flags.ConfigFile, []byte(file), 0o600))
	f, err := flags.Load(nil)
	require.NoError(t, err)
	return flags.RetentionSettings(f)
}

// recordOf returns a record with times and a size, as in 30d,5m:1y,500GB.
func recordOf(t *testing.T, text string) record {
	var value config.RetentionConfirmation
	require.NoError(t, value.Set(text))
	return record{Times: value.Times, Size: value.Size}
}

// situationOf returns the start of a standalone node that has 10 GiB of data on a disk of 100 GiB.
func situationOf(t *testing.T, args, file string, data oldest) situation {
	settings := settingsOf(t, args, file)
	return situation{settings: settings, atStart: settings, now: today, data: storage.Extent{Oldest: data, Bytes: 2 * gib}, diskBytes: 100 * gib}
}

func raw(days int) oldest     { return oldest{0: today.AddDate(0, 0, -days).UnixMilli()} }
func windows(days int) oldest { return oldest{5 * time.Minute: raw(days)[0]} }
func tsdb(keys string) string { return "storage: {tsdb: {retention: {" + keys + "}}}\n" }
func own(keys string) string  { return "barograph: {retention: {" + keys + "}}\n" }

// summary returns the retention in force, followed by all that the status reports.
func summary(s Status) string {
	text := s.InForce.String()
	add := func(reported bool, what string) {
		if reported {
			text += "; " + what
		}
	}
	add(s.Joining, "joining")
	add(s.Recorded, "recorded")
	if p := s.Pending; p != nil {
		text += fmt.Sprintf("; %s in %s", p.Times, config.Duration(p.Remaining))
	}
	add(s.Unconfirmed.String() != "", "confirm "+s.Unconfirmed.String())
	add(s.BareSize != 0, "no unit")
	add(s.AfterRestart.Time != 0, "restart for "+s.AfterRestart.String())
	add(s.Malformed != "", "malformed")
	add(s.SaveError != "", "unsaved")
	return text
}

const (
	timeFlag    = " --storage.retention="
	sizeFlag    = " --storage.retention-size="
	confirmFlag = " --storage.retention-confirm="
	promTime    = " --storage.tsdb.retention.time="
	promSize    = " --storage.tsdb.retention.size="
	malformed   = "storage: {tsdb: {retention: 15d}}"
)

func TestDecide(t *testing.T) {
	for name, tc := range map[string]struct {
		record       string
		trust        trust
		newData      bool
		fromSnapshot bool
		data         oldest
		args, file   string
		reload       string // a file that replaces the first
		want         string
	}{
		"new: default":                     {trust: missing, want: "30d"},
		"new: our flag before our key":     {trust: missing, args: timeFlag + "7d", file: own("time: 1y, size: 1GB"), want: "1w or 1GiB"},
		"new: our key before their key":    {trust: missing, file: own("time: 10d, size: 0") + tsdb("time: 1y, size: 1GB"), want: "10d"},
		"new: our tiers before their key":  {trust: missing, file: own("tiers: {5m: 1y}") + tsdb("time: 2y"), want: "30d,5m:1y"},
		"new: their key replaces flags":    {trust: missing, args: promTime + "15d" + promSize + "1GB", file: tsdb("time: 1y"), want: "1y"},
		"new: their size replaces a time":  {trust: missing, args: promTime + "15d", file: tsdb("size: 1GB512MB"), want: "100y or 1GiB512MiB"},
		"new: their flags":                 {trust: missing, args: promTime + "15d" + promSize + "1GB", want: "15d or 1GiB"},
		"new: their size flag alone":       {trust: missing, args: promSize + "1GB", want: "100y or 1GiB"},
		"new: their key without limits":    {trust: missing, file: tsdb("time: 0s"), want: "100y"},
		"new: percentage before size":      {trust: missing, file: tsdb("percentage: 80.5, size: 1GB"), want: "100y or 80.5%"},
		"new: percentage of zero":          {trust: missing, file: tsdb("percentage: 0, size: 1GB"), want: "100y or 1GiB"},
		"new: malformed":                   {trust: missing, file: malformed, want: "100y; recorded; malformed"},
		"new: malformed beside valid time": {trust: missing, file: tsdb("time: 1y, size: big"), want: "1y; malformed"},

		"left out: all":              {record: "1y,20GB", want: "1y or 20GiB; recorded"},
		"left out: short time":       {record: "10d", want: "10d; recorded"},
		"left out: default":          {record: "30d", data: raw(90), want: "30d"},
		"left out: tier":             {record: "30d,5m:1y,1h:5y", args: timeFlag + "30d,5m:1y", want: "30d,5m:1y,1h:5y; recorded"},
		"left out: tier, confirmed":  {record: "30d,5m:1y", data: raw(31), args: timeFlag + "30d" + confirmFlag + "30d", want: "30d"},
		"left out: outlasted tier":   {record: "30d,5m:1y", data: windows(300), args: timeFlag + "2y", want: "2y"},
		"left out: raw time":         {record: "90d,5m:1y", args: timeFlag + "5m:1y", want: "90d,5m:1y; recorded"},
		"left out: only the confirm": {record: "1y", args: confirmFlag + "30d", want: "1y; recorded"},
		"left out: malformed":        {record: "1y", file: malformed, want: "1y; recorded; malformed"},

		"shorter":                      {record: "90d", data: raw(20), file: own("time: 6m"), want: "90d; 6m in 1d"},
		"shorter: nothing would go":    {record: "90d", data: raw(5), args: timeFlag + "10d", want: "10d"},
		"shorter: would go tonight":    {record: "90d", data: raw(9), args: timeFlag + "9d12h", want: "90d; 9d12h in 1d"},
		"shorter: confirmed":           {record: "90d", data: raw(20), args: timeFlag + "10d" + confirmFlag + "240h", want: "10d"},
		"shorter: other one confirmed": {record: "90d", data: raw(20), args: timeFlag + "1d" + confirmFlag + "10d", want: "90d; 1d in 1d"},
		"shorter: downsampling":        {record: "90d", data: raw(60), args: timeFlag + "30d,5m:1y", want: "90d,5m:1y; 30d,5m:1y in 1d"},
		"shorter: tier":                {record: "30d,5m:2y", data: windows(400), args: timeFlag + "30d,5m:1y", want: "30d,5m:2y; 30d,5m:1y in 1d"},
		"shorter: tier, young windows": {record: "30d,5m:2y", data: windows(100), args: timeFlag + "30d,5m:1y", want: "30d,5m:1y"},
		"shorter: tier of zero":        {record: "30d", data: windows(100), args: timeFlag + "30d,5m:0d", want: "30d; 30d,5m:0s in 1d"},
		"first tier":                   {record: "30d", data: raw(31), args: timeFlag + "30d,5m:1y", want: "30d,5m:1y"},
		"first tier: older windows":    {record: "30d", data: windows(400), args: timeFlag + "30d,5m:1y", want: "1y; 30d,5m:1y in 1d"},

		"size: at once":               {record: "30d", data: raw(20), args: sizeFlag + "1GB", want: "30d or 1GiB"},
		"size: wrong unit":            {record: "30d,1TB", data: raw(20), args: sizeFlag + "2GB", want: "30d or 1TiB; confirm 2GiB"},
		"size: wrong unit, unreached": {record: "30d,20TB", data: raw(20), args: sizeFlag + "20GB", want: "30d or 20TiB; confirm 20GiB"},
		"size: a tenth of the limit":  {record: "30d,200GB", data: raw(20), args: sizeFlag + "20GB", want: "30d or 20GiB"},
		"size: most of the data":      {record: "30d", data: raw(20), args: sizeFlag + "1023MB", want: "30d; confirm 1023MiB"},
		"size: small, confirmed":      {record: "30d", data: raw(20), args: sizeFlag + "500B" + confirmFlag + "500B", want: "30d or 500B"},
		"size: lifted by the flag":    {record: "30d,1GB", args: sizeFlag + "0", file: own("size: 1GB"), want: "30d"},
		"size: lifted by the key":     {record: "30d,80%", file: own("size: 0"), want: "30d"},
		"size: blank":                 {record: "30d,1GB", file: own("size: "), want: "30d or 1GiB; recorded"},
		"size: no unit":               {record: "30d,1GB", file: own("size: 1048575"), want: "30d or 1GiB; no unit"},
		"size: no unit, large":        {record: "30d", args: sizeFlag + "1073741824", want: "30d or 1GiB"},
		"size: no unit, at the bound": {record: "30d", args: sizeFlag + "1048576", want: "30d; confirm 1MiB"},
		"size: no unit, confirmed":    {record: "30d", args: sizeFlag + "500" + confirmFlag + "500", want: "30d or 500B"},

		"reload: longer":         {record: "30d,1GB", reload: own("time: 1y, size: 2GB"), want: "1y or 2GiB"},
		"reload: shorter":        {record: "1y", reload: own("time: 10d, size: 1GB"), want: "1y; restart for 10d or 1GiB"},
		"reload: ends the wait":  {record: "90d", data: raw(20), file: own("time: 6m"), reload: own("time: 180d"), want: "180d"},
		"reload: keeps the wait": {record: "90d", data: raw(20), file: own("time: 6m"), reload: own("time: 6m, size: 0"), want: "90d; 6m in 1d"},

		"upgrade: flags":               {trust: missing, data: raw(11), args: timeFlag + "10d" + sizeFlag + "1GB", want: "10d or 1GiB"},
		"upgrade: default":             {trust: missing, data: raw(31), want: "30d"},
		"upgrade: old samples":         {trust: missing, data: raw(40), want: "100y; recorded"},
		"upgrade: old windows":         {trust: missing, data: windows(40), want: "100y; recorded"},
		"upgrade: key that applied":    {trust: missing, newData: true, data: raw(11), file: tsdb("time: 10d, size: 1GB"), want: "10d or 1GiB"},
		"upgrade: ignored key":         {trust: missing, data: raw(5), file: tsdb("time: 10d, size: 1GB"), want: "30d; confirm 10d,1GiB"},
		"upgrade: confirmed key":       {trust: missing, data: raw(20), args: confirmFlag + "10d,1GiB", file: tsdb("time: 10d, size: 1GB"), want: "10d or 1GiB"},
		"upgrade: overridden key":      {trust: missing, newData: true, data: raw(90), args: promTime + "1y", file: tsdb("time: 15d"), want: "1y; confirm 15d"},
		"upgrade: overridden own key":  {trust: missing, data: raw(90), args: promTime + "1y", file: own("time: 15d"), want: "1y; confirm 15d"},
		"upgrade: longer key":          {trust: missing, data: raw(15), args: promTime + "15d", file: tsdb("time: 1y"), want: "1y"},
		"upgrade: percentage":          {trust: missing, newData: true, data: raw(20), file: tsdb("percentage: 80"), want: "100y; confirm 80%"},
		"upgrade: malformed":           {trust: missing, data: raw(5), file: malformed, want: "100y; recorded; malformed"},
		"upgrade: malformed, and flag": {trust: missing, data: raw(5), args: timeFlag + "1y", file: malformed, want: "1y; malformed"},
		"snapshot with a size alone":   {trust: missing, data: raw(90), file: tsdb("size: 1GB"), want: "100y; confirm 1GiB"},

		"snapshot: fits":               {trust: missing, fromSnapshot: true, data: raw(28), args: timeFlag + "30d" + sizeFlag + "1GB", want: "30d or 1GiB"},
		"snapshot: full":               {trust: missing, fromSnapshot: true, data: raw(31), args: timeFlag + "30d", want: "100y; 30d in 1d"},
		"snapshot: full, confirmed":    {trust: missing, fromSnapshot: true, data: raw(31), args: timeFlag + "30d" + confirmFlag + "30d", want: "30d"},
		"snapshot: one day":            {trust: missing, fromSnapshot: true, data: raw(1), args: timeFlag + "12m", want: "100y; 12m in 1d"},
		"snapshot: wrong unit of time": {trust: missing, fromSnapshot: true, data: raw(50), args: timeFlag + "12m", want: "100y; 12m in 1d"},
		"snapshot: wrong unit of size": {trust: missing, fromSnapshot: true, data: raw(5), args: sizeFlag + "1MB", want: "30d; confirm 1MiB"},

		"damaged":                    {trust: damaged, data: raw(5), want: "100y; recorded"},
		"damaged: with settings":     {trust: damaged, data: raw(90), args: timeFlag + "10d" + sizeFlag + "1GB", want: "100y or 1GiB; 10d in 1d"},
		"stale: still fits":          {record: "1y,20GB", trust: stale, data: raw(90), want: "1y or 20GiB; recorded"},
		"stale: windows have stayed": {record: "30d,5m:1y", trust: stale, data: windows(400), args: timeFlag + "30d", want: "30d"},
		"stale: data has grown":      {record: "10d,1GB", trust: stale, data: raw(20), want: "30d"},
		"stale: data is much older":  {record: "90d", trust: stale, data: raw(200), want: "100y; recorded"},
	} {
		t.Run(name, func(t *testing.T) {
			s := situationOf(t, tc.args, tc.file, tc.data)
			s.trust, s.newData, s.fromSnapshot = tc.trust, tc.newData, tc.fromSnapshot
			r, status := decide(recordOf(t, tc.record), s)
			s.trust = current
			if tc.reload != "" {
				s.settings = settingsOf(t, tc.args, tc.reload)
				r, status = decide(r, s)
			}
			require.Equal(t, tc.want, summary(status))

			again, _ := decide(r, s)
			require.Equal(t, r, again, "a decision is stable")

			s.elapsed = Delay
			_, later := decide(r, s)
			if status.Pending == nil {
				require.Equal(t, status, later, "only a wait ends by itself")
			} else {
				require.Equal(t, status.Pending.Times, later.InForce.Times())
			}
		})
	}
}

// When a flag is forgotten, the shorter values that it has overridden do not take its place.
func TestOverriddenSettingsNeedConfirming(t *testing.T) {
	r, short := recordOf(t, "1y"), tsdb("time: 10d, size: 1GB")
	for _, start := range []struct{ args, file, want string }{
		{timeFlag + "1y" + sizeFlag + "50GB", short, "1y or 50GiB"},
		{"", "", "1y or 50GiB; recorded"},
		{"", short, "1y or 50GiB; confirm 10d,1GiB"},
		{confirmFlag + "1GB", short, "1y or 1GiB; confirm 10d"},
		{"", tsdb("time: 20d, size: 1GB"), "1y or 1GiB; 20d in 1d"},
	} {
		var status Status
		r, status = decide(r, situationOf(t, start.args, start.file, raw(90)))
		require.Equal(t, start.want, summary(status))
	}
}

func TestAnotherTimeWaitsAnew(t *testing.T) {
	r := recordOf(t, "1y")
	r.Pending = wait{Times: recordOf(t, "60d").Times, Waited: 23 * time.Hour}
	_, status := decide(r, situationOf(t, timeFlag+"10d", "", raw(90)))
	require.Equal(t, "1y; 10d in 1d", summary(status))
	require.Equal(t, Loss{From: today.Add(-90 * day), To: today.Add(-9 * day)}, status.Pending.Loss)
}

func TestJoin(t *testing.T) {
	member := func(times string, data oldest) peer {
		return peer{alive: true, heard: true, Times: recordOf(t, times).Times, Decided: true, Oldest: data}
	}
	newcomer, silent, down := peer{alive: true, heard: true}, peer{alive: true}, peer{}
	earlier, unconfirmed, founder := member("30d", nil), member("30d", nil), member("1y", nil)
	earlier.earlierRelease, founder.Decided = true, false
	unconfirmed.Overridden = overridden{"time storage.tsdb.retention": "10d"}

	for name, tc := range map[string]struct {
		peers        []peer
		record, file string
		want         string
	}{
		"first node":              {want: "30d"},
		"bootstrap":               {peers: []peer{newcomer, newcomer}, want: "30d"},
		"bootstrap with a time":   {peers: []peer{newcomer, founder}, want: "1y; recorded"},
		"the longest times":       {peers: []peer{member("10d,5m:1y", nil), member("20d", nil), down}, want: "20d,5m:1y; recorded"},
		"a live node is silent":   {peers: []peer{member("10d", nil), silent}, want: "100y; joining"},
		"only newcomers are up":   {peers: []peer{newcomer, down}, want: "100y; joining"},
		"was standalone":          {peers: []peer{member("1y", nil)}, record: "30d", want: "1y; recorded"},
		"shorter than the data":   {peers: []peer{member("1y", raw(90))}, file: own("time: 6m"), want: "1y; 6m in 1d"},
		"shorter, but no data":    {peers: []peer{member("1y", raw(1))}, file: own("time: 10d"), want: "10d"},
		"unconfirmed elsewhere":   {peers: []peer{unconfirmed}, file: tsdb("time: 10d"), want: "30d; confirm 10d"},
		"shorter than 0.4.0":      {peers: []peer{earlier}, file: own("time: 10d"), want: "30d; 10d in 1d"},
		"ignored by 0.4.0 others": {peers: []peer{earlier}, file: tsdb("time: 10d, size: 1GB"), want: "30d; confirm 10d,1GiB"},
	} {
		t.Run(name, func(t *testing.T) {
			s := situationOf(t, "", tc.file, nil)
			s.cluster = "main"
			r, status := decide(recordOf(t, tc.record), s)
			require.Equal(t, "100y; joining", summary(status))

			s.placed, s.peers = true, tc.peers
			r, status = decide(r, s)
			require.Equal(t, tc.want, summary(status))
			_, status = decide(r, s)
			require.Equal(t, tc.want, summary(status), "before anything is copied")
		})
	}
}
