package general

import (
	"fmt"

	"github.com/barograph-db/barograph/cmd/barograph/config"
)

// RollbackSteps returns a sentence for each retention setting that must change before release 0.4.0 is started again.
func (k *Keeper) RollbackSteps() []string {
	last := k.last.Load()
	return rollbackSteps(last.record, last.situation)
}

func rollbackSteps(r record, s situation) (steps []string) {
	add := func(format string, args ...any) { steps = append(steps, fmt.Sprintf(format, args...)) }
	former, _ := s.in040()

	for _, cause := range s.settings.RefusedBy040 {
		add("Correct a setting that 0.4.0 refuses: %s.", cause)
	}
	if r.Times.Raw != 0 && former.Times() != r.Times {
		add("Set --storage.retention=%s, because 0.4.0 would apply %s at once.", r.Times, former.Times())
	}

	limit := config.RetentionSize{Bytes: config.Bytes(r.Size.On(s.diskBytes))}
	switch {
	case limit.Bytes == former.Size:
	case limit.Bytes == 0:
		add("Remove the retention size of %s from the flags and the configuration file, because 0.4.0 would apply it at once.", former.Limit())
	case former.Size == 0:
		add("Set --storage.retention-size=%s, because 0.4.0 would have no size limit.", limit)
	default:
		add("Set --storage.retention-size=%s, because 0.4.0 would apply %s at once.", limit, former.Limit())
	}

	if s.settings.ConfirmGiven {
		add("Remove --storage.retention-confirm, which 0.4.0 refuses.")
	}
	return steps
}
