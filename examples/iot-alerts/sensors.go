// Command sensors sends five minutes of temperature readings, at once and with their original times.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var start = time.Now().UTC().Truncate(24 * time.Hour).Add(-16 * time.Hour) // 08:00 yesterday

func reading(sensor string, second int, celsius float64) *kgo.Record {
	measured := start.Add(time.Duration(second) * time.Second)
	return kgo.KeyStringRecord(sensor, fmt.Sprintf(`{"celsius":%g,"measured_at":%d}`, celsius, measured.UnixMilli()))
}

func main() {
	faulty := flag.Bool("faulty", false, "also send a garbled reading, and one that is too late")
	flag.Parse()

	pump := []float64{60, 70, 85, 95, 65} // by minute
	var records []*kgo.Record
	for second := 0; second < 300; second += 10 {
		fan := 40.0
		if second == 70 {
			fan = 120 // a spike
		}
		records = append(records, reading("fan", second, fan), reading("motor", second, 55), reading("pump", second, pump[second/60]))
	}
	if *faulty {
		// They arrive at 08:03:40. The second one would cancel the alert of 08:02, if it counted.
		records = slices.Insert(records, 3*22, kgo.KeyStringRecord("pump", `{"celsius":8#`), reading("pump", 125, 0))
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("KLAMM_BOOTSTRAP_SERVER")), kgo.DefaultProduceTopic("readings"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
		log.Fatal(err)
	}
	fmt.Println("sent", len(records), "readings")
}
