<!-- The Kafka broker, for the stage `brokers` of ./dev soak. Maven only downloads it.
     Kafka 4 refuses the SCRAM of Debian 12's librdkafka. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>shale</groupId>
  <artifactId>broker-tests</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.13</artifactId>
      <version>3.9.2</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>1.7.36</version> <!-- Kafka 3 logs through the API of version 1 -->
    </dependency>
  </dependencies>
</project>
