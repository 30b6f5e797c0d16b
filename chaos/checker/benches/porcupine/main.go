// Checks histories with porcupine. For each file it prints the verdict, and the median time of a check in nanoseconds.
//
// `examples/porcupine.rs` writes the histories and runs this program.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	runs = 5
	// A search that takes longer may also take all memory.
	timeout = 10 * time.Second
)

func main() {
	for _, path := range os.Args[1:] {
		events, err := read(path)
		if err != nil {
			log.Fatalf("%s: %v", path, err)
		}
		verdict, median := check(events)
		fmt.Println(verdict, median.Nanoseconds())
	}
}

func check(events []porcupine.Event) (porcupine.CheckResult, time.Duration) {
	var times []time.Duration
	for {
		// The garbage of the previous run is not part of this one.
		runtime.GC()
		start := time.Now()
		verdict := porcupine.CheckEventsTimeout(model, events, timeout)
		times = append(times, time.Since(start))
		if len(times) == runs || verdict == porcupine.Unknown {
			slices.Sort(times)
			return verdict, times[len(times)/2]
		}
	}
}

// Reads a `history.jsonl` in which nothing fails but compare-and-swaps that found another value. The order of events is the clock.
func read(path string) ([]porcupine.Event, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	var events []porcupine.Event
	open := map[int]int{} // The id of the open operation of each process.
	for decoder := json.NewDecoder(file); ; {
		var line struct {
			Process      int
			Type, F, Key string
			Value        any
		}
		if err := decoder.Decode(&line); err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
		value, replacement := values(line.Value)
		isUnknown := line.Type == "info"
		switch {
		case line.Type == "invoke":
			id := len(events)
			open[line.Process] = id
			asked := request{f: line.F, key: line.Key, value: value, replacement: replacement}
			events = append(events, porcupine.Event{Kind: porcupine.CallEvent, Value: asked, Id: id})
		case isUnknown && line.F != "read":
			// The operation may take effect at any later time, so it stays open.
		default:
			answer := response{found: value, isUnknown: isUnknown}
			events = append(events, porcupine.Event{Kind: porcupine.ReturnEvent, Value: answer, Id: open[line.Process]})
			delete(open, line.Process)
		}
	}
	for _, id := range slices.Sorted(maps.Values(open)) {
		answer := response{isUnknown: true}
		events = append(events, porcupine.Event{Kind: porcupine.ReturnEvent, Value: answer, Id: id})
	}
	return events, nil
}

// The value of an event, or both values of a compare-and-swap. For an absent key, it is "".
func values(value any) (first, second string) {
	if pair, isPair := value.([]any); isPair {
		first, _ = pair[0].(string)
		second, _ = pair[1].(string)
		return first, second
	}
	first, _ = value.(string)
	return first, ""
}
