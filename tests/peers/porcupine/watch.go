package main

import (
	"log"
	"syscall"
	"time"

	"github.com/anishathalye/porcupine"
)

// Model steps between deadline checks.
const deadlineCheckInterval = 1 << 14

// Enforces a CPU time limit; Porcupine's own timeout uses wall-clock time, which depends on machine load.
// After the deadline every step is rejected, so the search ends quickly.
type watchdog struct {
	deadline time.Duration
	steps    int
	expired  bool
}

func (w *watchdog) begin(limit time.Duration) {
	*w = watchdog{deadline: cpuTime() + limit}
}

// Returns the model with a deadline check added to Step.
func (w *watchdog) wrap(model porcupine.Model) porcupine.Model {
	step := model.Step
	model.Step = func(state, request, response interface{}) (bool, interface{}) {
		w.steps++
		if w.steps%deadlineCheckInterval == 0 && cpuTime() > w.deadline {
			w.expired = true
		}
		if w.expired {
			return false, state
		}
		return step(state, request, response)
	}
	return model
}

// Returns the CPU time of this process, including garbage collection.
func cpuTime() time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		log.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
