package sender

import (
	"context"
	"errors"
	"os"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/fields"
)

const (
	// savedFile has the positions of all destinations from a clean stop until the next start.
	savedFile = "sent"
	// maxSavedBytes is enough for about 80 million positions. Further ones are left out.
	maxSavedBytes = 1 << 30
)

func (s *Sender) savedPath() string { return s.opts.FS.PathJoin(s.opts.Dir, savedFile) }

// Close saves the positions of all series. Run must have returned, if it was called. A failure is only logged, since the next
// start then continues as after a crash.
func (s *Sender) Close() {
	if err := s.save(); err != nil {
		s.opts.Logger.Warn("Could not save which samples remote write has sent; some will be sent again after the next start", "err", err)
	}
}

func (s *Sender) save() error {
	var file []byte
	for _, m := range s.memories() {
		for parts := feed.AllPartitions(); !parts.Empty() && len(file) < maxSavedBytes-maxMessageBytes; {
			encoded, rest, err := m.nextPage(context.Background(), parts)
			if err != nil {
				return err
			}
			file = fields.AppendText(file, encoded)
			parts = rest
		}
	}
	if len(file) == 0 {
		return nil
	}
	return durable.Replace(s.opts.FS, s.savedPath(), file)
}

// load reads the saved positions, apart from damaged pages. It removes the file, which would soon be of no use. The removal need
// not be durable, because old positions do no harm.
func (s *Sender) load() error {
	file, err := durable.Read(s.opts.FS, s.savedPath(), maxSavedBytes)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	var damage error
	for r := fields.Of(file, errPage); len(r.Rest) > 0; {
		p, err := decodePage(r.Text())
		if err != nil {
			damage = err
			continue
		}
		s.memoryOf(p.key).inbox.add(p.positions, s.now())
	}
	return errors.Join(damage, s.opts.FS.Remove(s.savedPath()))
}
