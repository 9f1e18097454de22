package export

// cursor marks how far an export has come.
type cursor struct {
	// Time is where the current period begins, in milliseconds. Everything before it is exported.
	Time int64 `json:"time"`
	// Shard is how many of the api.MaxExportShards smallest shards of that period are exported.
	Shard int `json:"shard"`
}
