package node

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	oneDay    = 24 * time.Hour
	monthDays = 30
	// The operator comes so often in a month, and runs so many procedures each time. Days pass after each visit.
	monthVisits        = 5
	proceduresPerVisit = 4

	minMembers = 3
	maxMembers = 5
)

// A procedure is something that an operator does, on purpose or by mistake.
type procedure struct {
	name   string
	weight int // relative to the others that are possible
	run    func(*month)
	// possible reports whether the procedure makes sense in a state; nil means always.
	possible func(plannedState) bool
	// effect changes the state as run will; it may be nil.
	effect func(*plannedState)
	// lingers is set if run calls month.linger.
	lingers bool
}

// procedures are what schedules are drawn from. A new one needs an entry here, and a place in shortMonth.
var procedures = []procedure{
	{name: "restart", weight: 2, run: (*month).deploy},
	{name: "wait", weight: 1, run: func(*month) { time.Sleep(overDropHold) }},
	{name: "back-up", weight: 2, run: (*month).requestBackup},
	{name: "change-retention", weight: 3, run: (*month).changeRetention, possible: plannedState.upgraded},
	{name: "omit-retention", weight: 2, run: (*month).omitRetention, possible: plannedState.upgraded, lingers: true},
	{name: "block-receiver", weight: 2, run: (*month).blockReceiver, possible: plannedState.upgraded},
	{name: "hang-receiver", weight: 2, run: (*month).hangReceiver, possible: plannedState.upgraded},
	{name: "storm", weight: 2, run: (*month).alertStorm, possible: plannedState.upgraded},
	{name: "break-routes", weight: 2, run: (*month).breakRoutes, possible: plannedState.upgraded},
	{name: "empty-file", weight: 2, run: (*month).emptyFile, possible: plannedState.upgraded},
	{name: "mistype-retention", weight: 2, run: (*month).mistypeRetention, possible: plannedState.upgraded, lingers: true},
	{
		name: "upgrade", weight: 20, run: (*month).upgradeAll,
		possible: func(s plannedState) bool { return !s.upgraded() },
		effect:   func(s *plannedState) { s.phase = onTrial },
	},
	{
		name: "roll-back", weight: 8, run: (*month).rollBack,
		possible: func(s plannedState) bool { return s.phase == onTrial },
		effect:   func(s *plannedState) { s.phase = notUpgraded },
	},
	{
		name: "finalize", weight: 2, run: (*month).finalize,
		possible: func(s plannedState) bool { return s.phase == onTrial || s.phase == trialOverdue },
		effect: func(s *plannedState) {
			if !s.nodeDown {
				s.phase = upgradeFinal
			}
		},
	},
	{
		name: "add", weight: 3, run: (*month).addNode,
		possible: func(s plannedState) bool { return s.members < maxMembers },
		effect:   func(s *plannedState) { s.members++ },
	},
	{
		name: "drain", weight: 6, run: (*month).drainNode,
		possible: func(s plannedState) bool { return s.running() > minMembers },
		effect:   func(s *plannedState) { s.members-- },
	},
	{
		name: "replace-volumes", weight: 3, run: (*month).replaceVolumes,
		possible: func(s plannedState) bool { return s.upgraded() && !s.nodeDown },
		effect:   (*plannedState).replaceAllDisks,
	},
	{
		name: "lose-node", weight: 5, run: (*month).loseMember, lingers: true,
		possible: func(s plannedState) bool { return s.upgraded() && !s.nodeDown },
		effect:   func(s *plannedState) { s.nodeDown = true },
	},
	{
		name: "return-node", weight: 5, run: (*month).returnMember,
		possible: func(s plannedState) bool { return s.nodeDown },
		effect:   func(s *plannedState) { s.nodeDown = false },
	},
	{
		name: "replace-node", weight: 4, run: (*month).replaceMember,
		possible: func(s plannedState) bool { return s.nodeDown },
		effect:   func(s *plannedState) { s.nodeDown = false },
	},
	{
		name: "limit-size", weight: 3, run: (*month).limitSize,
		possible: func(s plannedState) bool { return s.upgraded() && s.allWhole() && !s.limitCoarsens },
		effect:   func(s *plannedState) { s.limited, s.trimmed = true, true },
	},
	{
		name: "lift-limit", weight: 3, run: (*month).liftLimit,
		possible: func(s plannedState) bool { return s.limited },
		effect:   func(s *plannedState) { s.limited = false },
	},
	{
		name: "restore", weight: 2, run: (*month).restoreCluster,
		effect: func(s *plannedState) {
			s.members, s.nodeDown = minMembers, false
			s.replaceAllDisks()
			if s.upgraded() {
				s.phase = upgradeFinal
			}
		},
	},
	{
		name: "lose-store", weight: 4, run: (*month).loseStore,
		possible: func(s plannedState) bool { return s.aged && s.allWhole() },
	},
	daysPass,
}

// daysPass has no weight, because it follows each visit of the operator.
var daysPass = procedure{
	name: "days", run: (*month).skipDays,
	effect: func(s *plannedState) {
		if s.aged {
			s.limited, s.limitCoarsens = false, true
		}
		if s.manualFinalize || s.phase == notUpgraded || s.phase == upgradeFinal {
			return
		}
		s.phase = upgradeFinal
		if s.nodeDown {
			s.phase = trialOverdue
		}
	},
}

type upgradePhase string

const (
	notUpgraded  upgradePhase = "not upgraded"
	onTrial      upgradePhase = "on trial" // It can be rolled back.
	trialOverdue upgradePhase = "overdue"  // The day has passed while a node was down, so it may be finalized at any time.
	upgradeFinal upgradePhase = "finalized"
)

// plannedState is the state of the cluster between two steps. It follows from the schedule alone.
type plannedState struct {
	members        int
	nodeDown       bool // One of the members stays down.
	phase          upgradePhase
	manualFinalize bool
	limited        bool // A node has a size limit.
	trimmed        bool // A node has had one. No other gets one then, because the last replica of a day could go.

	aged bool
	// limitCoarsens is set once a size limit would downsample days of the month itself. Late samples that overlap a window are
	// ignored by design, so the model could no longer demand every sample.
	limitCoarsens bool
}

func (s plannedState) allWhole() bool { return !s.nodeDown && !s.trimmed }

func (s plannedState) upgraded() bool { return s.phase != notUpgraded }

func (s plannedState) running() int {
	if s.nodeDown {
		return s.members - 1
	}
	return s.members
}

func (s *plannedState) replaceAllDisks() { s.limited, s.trimmed = false, false }

func (s plannedState) allows(p procedure) bool { return p.possible == nil || p.possible(s) }

// A raftRole is what a step is aimed at. A name would hit the leader in one run of a seed, and a follower in the next.
type raftRole string

const (
	theLeader raftRole = "leader"
	aFollower raftRole = "follower"
)

// monthStep is one run of a procedure.
type monthStep struct {
	procedure
	before, after plannedState

	seed    uint64 // of its further choices
	role    raftRole
	days    int  // that pass, if it is daysPass
	twice   bool // The operator repeats each command.
	crash   bool // Nodes crash instead of stopping, and while their shards move.
	hour    bool // The state in which it lingers lasts for more than an hour.
	deletes bool // The operator first deletes a series.
}

// String returns the step as -month.steps takes it.
func (s monthStep) String() string {
	text := s.name
	if s.twice {
		text += "+twice"
	}
	if s.crash {
		text += "+crash"
	}
	if s.hour {
		text += "+hour"
	}
	if s.deletes {
		text += "+delete"
	}
	return text
}

// monthPlanner builds a schedule.
type monthPlanner struct {
	rng   *rand.Rand
	state plannedState
	steps []monthStep
}

func newMonthPlanner(seed uint64) *monthPlanner {
	return &monthPlanner{
		rng:   rand.New(rand.NewPCG(seed, 0)),
		state: plannedState{members: minMembers, phase: notUpgraded, manualFinalize: seed%2 == 0, aged: isAged(seed)},
	}
}

// add appends a step. The caller may change it until the next call.
func (p *monthPlanner) add(next procedure) *monthStep {
	step := monthStep{
		procedure: next,
		before:    p.state,
		seed:      p.rng.Uint64(),
		role:      []raftRole{theLeader, aFollower}[p.rng.IntN(2)],
		days:      monthDays / monthVisits,
	}
	if next.effect != nil {
		next.effect(&p.state)
	}
	step.after = p.state
	p.steps = append(p.steps, step)
	return &p.steps[len(p.steps)-1]
}

// draw returns one of the procedures that are possible now.
func (p *monthPlanner) draw() procedure {
	var weighted []procedure
	for _, candidate := range procedures {
		if p.state.allows(candidate) {
			weighted = append(weighted, slices.Repeat([]procedure{candidate}, candidate.weight)...)
		}
	}
	return weighted[p.rng.IntN(len(weighted))]
}

// drawSchedule returns the steps of a seed.
func drawSchedule(seed uint64) []monthStep {
	p := newMonthPlanner(seed)
	visitDays := append(p.rng.Perm(monthDays)[:monthVisits], monthDays)
	slices.Sort(visitDays)
	visitDays[0] = 0

	for visit := range monthVisits {
		for range proceduresPerVisit {
			step := p.add(p.draw())
			step.twice = p.rng.IntN(3) == 0
			step.crash = p.rng.IntN(3) == 0
			step.deletes = step.seed%4 == 0
		}
		p.add(daysPass).days = visitDays[visit+1] - visitDays[visit]
	}

	// An hour costs as much as a dozen steps, so only one step gets it.
	for _, i := range p.rng.Perm(len(p.steps)) {
		if p.steps[i].lingers {
			p.steps[i].hour = true
			break
		}
	}
	return addSicknesses(seed, p.steps)
}

// parseSchedule returns the steps of a text like shortMonth. The seed decides what the text leaves open.
func parseSchedule(t *testing.T, seed uint64, text string) []monthStep {
	p := newMonthPlanner(seed)
	known := slices.Concat(procedures, sicknesses, networkFaults)
	for word := range strings.FieldsSeq(text) {
		parts := strings.Split(word, "+")
		name, variants := parts[0], parts[1:]
		i := slices.IndexFunc(known, func(p procedure) bool { return p.name == name })
		require.GreaterOrEqual(t, i, 0, "there is no procedure %q", name)
		require.True(t, p.state.allows(known[i]), "%s is not possible in the state %+v", name, p.state)
		require.Subset(t, []string{"twice", "crash", "hour", "delete"}, variants)

		step := p.add(known[i])
		step.twice = slices.Contains(variants, "twice")
		step.crash = slices.Contains(variants, "crash")
		step.hour = slices.Contains(variants, "hour")
		step.deletes = slices.Contains(variants, "delete")
	}
	require.NotEmpty(t, p.steps)
	return p.steps
}

func TestShortMonthHasEveryProcedure(t *testing.T) {
	var used []string
	for _, step := range parseSchedule(t, 1, shortMonth) {
		used = append(used, step.name)
	}
	for _, p := range procedures {
		require.Contains(t, used, p.name)
	}
}
