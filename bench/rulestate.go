package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ruleState has the servers' metrics about rules at one time.
type ruleState struct {
	at    time.Time
	cpu   time.Duration        // of all servers
	nodes []map[string]float64 // values of metrics by name and labels, without the prefix
}

func stateOfRules(ctx context.Context, nodes []*server) (*ruleState, error) {
	r := &ruleState{}
	for _, s := range nodes {
		_, body, err := get(ctx, "http://"+s.addr+"/metrics")
		if err != nil {
			return nil, err
		}
		values := map[string]float64{}
		for line := range strings.Lines(string(body)) {
			rest, ok := strings.CutPrefix(line, s.name+"_rule_")
			i := strings.LastIndexByte(rest, ' ')
			if !ok || i < 0 {
				continue
			}
			if v, err := strconv.ParseFloat(strings.TrimSpace(rest[i:]), 64); err == nil {
				values[rest[:i]] = v
			}
		}
		r.nodes = append(r.nodes, values)
	}
	for _, s := range nodes {
		u, err := s.usage()
		if err != nil {
			return nil, err
		}
		r.cpu += u.cpu
	}
	r.at = time.Now()
	return r, nil
}

// grown returns the increase of the counters with a name on all nodes. When a group moves to another node, its counters
// start again at 0.
func (r *ruleState) grown(before *ruleState, name string) (sum float64) {
	for i, values := range r.nodes {
		for key, v := range values {
			if key != name && !strings.HasPrefix(key, name+"{") {
				continue
			}
			if was := before.nodes[i][key]; was <= v {
				v -= was
			}
			sum += v
		}
	}
	return sum
}

// evaluated adds the groups that have been evaluated to seen.
func (r *ruleState) evaluated(seen map[string]bool) {
	for _, values := range r.nodes {
		for key, at := range values {
			if group, ok := strings.CutPrefix(key, "group_last_evaluation_timestamp_seconds"); ok && at > 0 {
				seen[group] = true
			}
		}
	}
}

// punctuality compares the timestamps at which groups were due with their evaluations.
type punctuality struct {
	due, done int
	within    float64 // largest bound of the histogram up to onTime, in seconds; 0: there is none
	late      float64 // evaluations that began later than within
}

// share returns the share of due evaluations that took place, and that were in time if this is known.
func (p *punctuality) share() float64 { return (float64(p.done) - p.late) / float64(p.due) }

// recordedByAll is a metric that each group records at each of its timestamps. The label team is the group's name.
const recordedByAll = "bench:cpu:rate5m"

// punctual reads the recorded samples of all groups in (from, to], in milliseconds since 1970.
func (r *ruleRun) punctual(ctx context.Context, s *server, from, to int64) (*punctuality, error) {
	recorded, err := askAt(ctx, s, fmt.Sprintf("%s[%dms]", recordedByAll, to-from), to)
	if err != nil {
		return nil, err
	}
	return r.timestamps(recorded, from, to), nil
}

// timestamps compares the recorded samples with the timestamps at which each group was due. These are one interval
// apart, so they follow from the first recorded sample.
func (r *ruleRun) timestamps(recorded queryResult, from, to int64) *punctuality {
	p, interval := &punctuality{}, r.interval.Milliseconds()
	for _, points := range recorded {
		for at := range points {
			phase := at % interval
			p.due += int((to-phase)/interval - (from-phase)/interval)
			for t := range points {
				if t%interval == phase {
					p.done++
				}
			}
			break
		}
	}
	// A group without recorded samples was due as often as most groups.
	p.due += (r.groups - len(recorded)) * int((to-from)/interval)
	return p
}

// onTime is the maximum delay of an evaluation that counts as in time, in seconds.
const onTime = 1

// addLate counts the evaluations that began late between two states. If a group was evaluated twice because it moved to
// another node, both evaluations count.
func (p *punctuality) addLate(before, after *ruleState) {
	bucket := ""
	for key := range after.nodes[0] {
		le, ok := strings.CutPrefix(key, `group_lateness_seconds_bucket{le="`)
		bound, err := strconv.ParseFloat(strings.TrimSuffix(le, `"}`), 64)
		if ok && err == nil && bound <= onTime && bound > p.within {
			p.within, bucket = bound, key
		}
	}
	if bucket != "" {
		p.late = after.grown(before, "group_lateness_seconds_count") - after.grown(before, bucket)
	}
}
