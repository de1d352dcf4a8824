# Medusa requires a Python before 3.13, and Cassandra 5.0 a Java no later than 17.
dependencies:
  - openjdk=17
  - python=3.12
  - pip
  - pip: [cassandra-medusa==0.31.0]
