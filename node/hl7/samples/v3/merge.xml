<PRPA_IN201304UV02 xmlns="urn:hl7-org:v3">
  <id root="2.16.156.10011.2.5.1.1" extension="M1"/>
  <creationTime value="20260105090000"/>
  <processingCode code="P"/>
  <controlActProcess>
    <subject>
      <registrationEvent>
        <statusCode code="active"/>
        <subject1>
          <patient>
            <id>
              <item root="2.16.156.10011.1.11" extension="MZ7"/>
              <item root="2.16.156.10011.2.5.1.4" extension="P1"/>
            </id>
            <patientPerson>
              <id>
                <item root="2.16.156.10011.1.3" extension="000000198001010021"/>
              </id>
              <idCategory code="01"/>
              <name>
                <item>
                  <part value="测试患者"/>
                </item>
              </name>
              <administrativeGenderCode code="2"/>
              <birthTime value="19800101"/>
            </patientPerson>
          </patient>
        </subject1>
        <replacementOf>
          <priorRegistration>
            <subject1>
              <priorRegisteredRole>
                <id>
                  <item root="2.16.156.10011.2.5.1.4" extension="P2"/>
                </id>
              </priorRegisteredRole>
            </subject1>
          </priorRegistration>
        </replacementOf>
      </registrationEvent>
    </subject>
  </controlActProcess>
</PRPA_IN201304UV02>
