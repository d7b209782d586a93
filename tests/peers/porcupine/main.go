// Benchmark driver for Porcupine: checks each history and reports the verdict and CPU time.
//
// Reads histories from stdin in the format of tests/peers/src/porcupine.rs and writes one JSON line
// for each before reading the next. Parsing is not timed.
package main

import (
	"bufio"
	"encoding/json"
	"io"
	"log"
	"os"
	"runtime"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	// Only the fastest round is reported.
	rounds = 9
	// Short checks repeat for at least this long, so that timings include garbage collection.
	minRoundTime = 20 * time.Millisecond
	// A check that takes longer is not repeated.
	maxRepeatedCheckTime = time.Second
)

// The result of one check. Verdict is "yes", "no", or "unknown" after a timeout.
type measurement struct {
	Verdict string  `json:"verdict"`
	Seconds float64 `json:"seconds"`
}

func main() {
	runtime.GOMAXPROCS(1)
	in := bufio.NewReaderSize(os.Stdin, 1<<20)
	out := json.NewEncoder(os.Stdout)
	for {
		history, err := read(in)
		if err == io.EOF {
			return
		}
		if err == nil {
			err = out.Encode(measure(history))
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}

func measure(history history) measurement {
	var watchdog watchdog
	model := watchdog.wrap(history.model())
	verdict := "no"
	best := meanCPUTime(1, func() {
		watchdog.begin(history.limit)
		if porcupine.CheckEvents(model, history.events) {
			verdict = "yes"
		}
	})
	if watchdog.expired {
		verdict = "unknown"
	}
	if watchdog.expired || best > maxRepeatedCheckTime {
		return measurement{verdict, best.Seconds()}
	}
	model = history.model()
	iterations := int(minRoundTime/(best+time.Microsecond)) + 1
	for round := 0; round < rounds; round++ {
		mean := meanCPUTime(iterations, func() { porcupine.CheckEvents(model, history.events) })
		if round == 0 || mean < best {
			best = mean
		}
	}
	return measurement{verdict, best.Seconds()}
}

// Returns the mean CPU time per iteration.
func meanCPUTime(iterations int, work func()) time.Duration {
	runtime.GC()
	start := cpuTime()
	for i := 0; i < iterations; i++ {
		work()
	}
	return (cpuTime() - start) / time.Duration(iterations)
}
