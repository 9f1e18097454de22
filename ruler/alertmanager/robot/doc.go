// Package robot posts messages to the group robots of WeCom, DingTalk and Feishu.
//
// The three differ in their bodies, signatures and limits (dialects.go). All report errors in the body of a 200, so only a response
// that says "code 0" counts as delivered. The URL of a robot is its credential, and appears in no error.
//
// A service blocks a robot that sends too often. Limiter therefore counts the requests for each URL, over all receivers and
// reloads. It never waits: the error says when to try again, and the caller then sends the alerts of that moment.
//
// Templates are the administrator's and may use any markup. The texts of alerts are not, and must pass through Escape.
package robot
