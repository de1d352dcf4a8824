# gsutil requires a Python before 3.15, and another release of google-auth than the Python client.
dependencies:
  - python=3.14
  - pip
  - pip: [gsutil==5.39]
