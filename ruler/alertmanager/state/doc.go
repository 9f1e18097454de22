// Package state is the replicated state of the built-in Alertmanager: alerts, silences, the notification log and the history of
// notifications. It implements consensus.State, and decides nothing by a clock of its own: each command carries its time.
//
//	any node ── Post, Renew ────────► posted alerts ◄── expire, forget ──┐
//	any node ── SetSilence, Expire ─► silences      ◄── collect ─────────┤
//	any node ── Claim ──────────────► dispatcher    ◄── fences ──────── Step of the dispatcher
//	                                  own alerts, log, history ◄─────────┘
//
// # One dispatcher
//
// One node sends notifications. It gets that right with a Claim, which names the Dispatcher that it replaces, and so fails if that
// one has committed a Step since. A Step is accepted only from the current term, and only if it is newer than the last one. The
// dispatcher commits a Step before it sends, so a node that has been replaced starts no notification.
//
// # Alerts
//
// An alert fires until a command resolves it, and stays until the dispatcher has sent its end and forgets it. Posted alerts of
// different owners never replace each other, even with the same labels. The alerts of this cluster's rules are in the ledger,
// which keeps resolved ones only for minutes; the dispatcher keeps a copy here, so that their end survives any outage.
//
// # Budgets
//
// Each kind of record has a budget, of which owners may use a share (budget.go). Posted alerts and silences are refused beyond
// it. A Step never is: copies and log entries that do not fit are left out and counted, and history gives way to newer history.
// Commands of the second version also keep a storm from crowding out the rest (fair.go). Those of the third keep resolved
// alerts beside the history (resolved.go), and refuse the edit of a silence that has changed meanwhile (silences.go).
//
// # Backups and standbys
//
// Client.Export returns what a catalog carries, and Client.Import adds it to another cluster. A record does not change while an
// alert is merely posted again.
//
// All methods are safe for concurrent use. Whatever they return is read-only. Commands and snapshots are JSON (command.go,
// types.go), with an example in testdata/v1.
package state
