// Package alertmanager is the built-in Alertmanager: it routes alerts, sends notifications, and serves API v2. It is the only
// package that imports Alertmanager's own, whose signatures change with most releases.
//
//	ledger ─► own alerts ─┐                      ┌─► lane ─► integration: webhook, mail, robot, …
//	                      ├─► board ─► routes ───┼─► lane ─► integration
//	API ─► state ─────────┘   silences,          └─► …
//	         ▲                inhibitors              │
//	         └────────── copies, log, history ────────┘
//
// The library reads the configuration, matches routes, inhibition rules and time intervals, expands templates, and talks to the
// receivers. Its dispatcher and stores are not used: they resolve alerts by the clock, forget them at a restart, and know nothing
// of owners.
//
// # One dispatcher
//
// One of the nodes with a valid configuration holds the claim in package state (election.go). Its loop (dispatcher.go) reads the
// ledger and the state, decides what is due, commits that in a Step, and only then sends. It waits until its own copy of the state
// has each Step, so it never decides by old silences or without an inhibitor, not even right after a start.
//
// The nodes vote on the configuration (majority.go). One in the minority claims only after those of the majority, and is replaced
// as soon as one of them is fit. A dispatcher applies its own reload only when that has won. If a rollout misses it, it hands
// over after a while, and its successor moves the log to the new configuration (standing.go).
//
// # Lanes
//
// A lane is one group of alerts on its way to one integration, with one entry in the notification log (lane.go). Lanes are
// independent, so a receiver that is down delays no other. Each attempt sends the alerts of its moment.
//
//   - Before an attempt, the entry marks the alerts that it changes as uncertain. Whatever happens to the dispatcher, the next
//     one then sends their current state. That is the one notification that a failover may repeat.
//   - A resolved alert stays in the state until all of its lanes are done with it.
//   - The lanes of an integration share an outlet, which chooses the node that sends (outlet.go, relay.go). Those of a robot are
//     merged when they exceed its rate (merge.go).
//   - A lane outlives a reload, even if its route does not, until it has sent the ends of its alerts (reload.go).
//
// # Two active sites
//
// Each site has its own dispatcher and log, and reads the other's log (othersite.go). It adopts the notifications that it finds
// there, as if it had sent them (adopt.go). The secondary holds its own back until the primary has had the time to send them
// (hold.go). Either site withholds the end of an alert that the other one still sees, and after a reconnection the alerts that the lost
// link may have caused (withhold.go). A receiver that has got an end too early learns of the alert again (ends.go).
//
// # Owners
//
// A user with a scope sees its own alerts, and those without an owner that are in its scope. Its silences and inhibitors affect
// only the alerts that it sees at that moment (board.go). The preview of a silence uses the same parser, owner and
// decision as the silence itself (api_preview.go).
//
// All methods of Alertmanager are safe for concurrent use.
package alertmanager
