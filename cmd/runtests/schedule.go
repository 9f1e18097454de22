package main

import "slices"

// slots returns how many of the runner's slots a suite takes.
func (s *suite) slots() int {
	if s.pkg.builds {
		return 2
	}
	return 1
}

// schedule calls do for each suite, as soon as enough slots are free.
func schedule(suites []*suite, slots int, do func(*suite)) {
	waiting := slices.Clone(suites)
	var running []*suite
	free := max(slots, 2)
	finished := make(chan *suite)

	for len(waiting) > 0 || len(running) > 0 {
		next := nextSuite(waiting, running, free)
		if next < 0 {
			ended := <-finished
			running = slices.DeleteFunc(running, func(s *suite) bool { return s == ended })
			free += ended.slots()
			continue
		}

		s := waiting[next]
		waiting = slices.Delete(waiting, next, next+1)
		running = append(running, s)
		free -= s.slots()
		go func() {
			do(s)
			finished <- s
		}()
	}
}

// nextSuite returns the index of the waiting suite that may start now, or -1. Suites start in order. One that needs two slots
// may be overtaken only while another such suite runs, whose slots it will get.
func nextSuite(waiting, running []*suite, free int) int {
	next := slices.IndexFunc(waiting, func(s *suite) bool { return s.slots() <= free })
	mayOvertake := slices.ContainsFunc(running, func(s *suite) bool { return s.pkg.builds })
	if next > 0 && !mayOvertake {
		return -1
	}
	return next
}
