import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.TimeWindows;

/** The twin of net/streams/examples/nexmark.rs, which describes the arguments and the queries. */
public final class Nexmark {
    public static final class Bid {
        public long auction, bidder, price, dateTime;
        public String channel, url, extra;
    }

    public static final class Auction {
        public long id, initialBid, reserve, dateTime, expires, seller, category;
        public String itemName, description, extra;
    }

    public static final class Offer {
        public long bidder, price;
    }

    public static final class Item {
        public long seller, category;
    }

    public static final class Sale {
        public long bidder, price, seller, category;
    }

    private static final ObjectMapper MAPPER = new ObjectMapper();
    private static final AtomicLong RECORDS = new AtomicLong();
    private static long warmUp, total;

    private Nexmark() {}

    public static void main(String[] arguments) {
        warmUp = Long.parseLong(arguments[2]);
        total = Long.parseLong(arguments[3]);
        Properties properties = new Properties();
        for (int i = 4; i < arguments.length; i++) {
            String[] pair = arguments[i].split("=", 2);
            properties.put(pair[0], pair[1]);
        }
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, Bid> bids = builder
            .stream("bids", Consumed.with(Serdes.String(), json(Bid.class)).withTimestampExtractor((record, time) -> ((Bid) record.value()).dateTime))
            .peek((key, bid) -> count());
        switch (arguments[0]) {
            case "stateless" -> convert(bids, arguments[1]);
            case "aggregation" -> countBids(bids, arguments[1]);
            case "join" -> join(builder, bids, arguments[1]);
            default -> throw new IllegalArgumentException("unknown query " + arguments[0]);
        }
        KafkaStreams streams = new KafkaStreams(builder.build(), properties);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }

    private static void convert(KStream<String, Bid> bids, String output) {
        bids.mapValues(bid -> {
            bid.price = bid.price * 908 / 1000;
            return bid;
        }).to(output, Produced.with(Serdes.String(), json(Bid.class)));
    }

    private static void countBids(KStream<String, Bid> bids, String output) {
        bids.groupByKey()
            .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofSeconds(10)).advanceBy(Duration.ofSeconds(2)))
            .count()
            .toStream()
            .map((key, count) -> KeyValue.pair(key.key() + "@" + key.window().start(), count))
            .to(output, Produced.with(Serdes.String(), json(Long.class)));
    }

    private static void join(StreamsBuilder builder, KStream<String, Bid> bids, String output) {
        KStream<String, Item> items = builder
            .stream("auctions", Consumed.with(Serdes.String(), json(Auction.class)).withTimestampExtractor((record, time) -> ((Auction) record.value()).dateTime))
            .peek((key, auction) -> count())
            .mapValues(auction -> {
                Item item = new Item();
                item.seller = auction.seller;
                item.category = auction.category;
                return item;
            });
        bids.mapValues(bid -> {
            Offer offer = new Offer();
            offer.bidder = bid.bidder;
            offer.price = bid.price;
            return offer;
        }).join(items, (offer, item) -> {
            Sale sale = new Sale();
            sale.bidder = offer.bidder;
            sale.price = offer.price;
            sale.seller = item.seller;
            sale.category = item.category;
            return sale;
        }, JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofSeconds(5)), StreamJoined.with(Serdes.String(), json(Offer.class), json(Item.class)))
            .filter((key, sale) -> sale.category == 10)
            .to(output, Produced.with(Serdes.String(), json(Sale.class)));
    }

    private static void count() {
        long records = RECORDS.incrementAndGet();
        if (records == warmUp || records == total) {
            try {
                System.out.print(Files.readString(Path.of("/proc/self/stat")));
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }
    }

    private static <T> Serde<T> json(Class<T> type) {
        ObjectReader reader = MAPPER.readerFor(type);
        ObjectWriter writer = MAPPER.writerFor(type);
        return Serdes.serdeFrom((topic, value) -> {
            try {
                return value == null ? null : writer.writeValueAsBytes(value);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }, (topic, bytes) -> {
            try {
                return bytes == null ? null : reader.<T>readValue(bytes);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        });
    }
}
